package tlsconf

import (
	"bytes"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/binary"
	"hash"
	"slices"
	"unicode/utf16"

	"golang.org/x/crypto/scrypt"
)

// This file has the ways from a password to the key of a cipher or a MAC.

// Limits of the work that a file can demand. The first is also Java's.
const (
	maxIterations  = 5_000_000
	maxScryptBytes = 64 << 20
	maxKeyBytes    = 128
)

// noPassword stands for the second form of an empty password in PKCS12: no bytes, in place of two zero bytes.
const noPassword = "\x00"

// hashes has each hash under its own name and under that of its HMAC.
var hashes = map[string]func() hash.Hash{
	"1.2.840.113549.2.5": md5.New, "1.2.840.113549.2.6": md5.New,
	"1.3.14.3.2.26": sha1.New, "1.2.840.113549.2.7": sha1.New,
	"2.16.840.1.101.3.4.2.4": sha256.New224, "1.2.840.113549.2.8": sha256.New224,
	"2.16.840.1.101.3.4.2.1": sha256.New, "1.2.840.113549.2.9": sha256.New,
	"2.16.840.1.101.3.4.2.2": sha512.New384, "1.2.840.113549.2.10": sha512.New384,
	"2.16.840.1.101.3.4.2.3": sha512.New, "1.2.840.113549.2.11": sha512.New,
	"2.16.840.1.101.3.4.2.5": sha512.New512_224, "1.2.840.113549.2.12": sha512.New512_224,
	"2.16.840.1.101.3.4.2.6": sha512.New512_256, "1.2.840.113549.2.13": sha512.New512_256,
}

func hashOf(a pkix.AlgorithmIdentifier) (func() hash.Hash, error) {
	if len(a.Algorithm) == 0 {
		return sha1.New, nil // the default of PBKDF2
	}
	if h, ok := hashes[a.Algorithm.String()]; ok {
		return h, nil
	}
	return nil, notServed(a.Algorithm)
}

// stretching are the parameters of PBKDF2. The older ways have only the first two.
type stretching struct {
	Salt       []byte
	Iterations int
	KeyBytes   int                      `asn1:"optional"`
	Hash       pkix.AlgorithmIdentifier `asn1:"optional"`
}

func (s stretching) withinLimits() bool {
	return s.Iterations >= 1 && s.Iterations <= maxIterations && s.KeyBytes >= 0 && s.KeyBytes <= maxKeyBytes
}

const (
	oidPBKDF2 = "1.2.840.113549.1.5.12"
	oidScrypt = "1.3.6.1.4.1.11591.4.11"
)

// deriveKey returns a key for PBES2 or PBMAC1. If size is 0, the parameters have it.
func deriveKey(a pkix.AlgorithmIdentifier, password string, size int) ([]byte, error) {
	switch a.Algorithm.String() {
	case oidPBKDF2:
		var s stretching
		if unmarshal(a.Parameters.FullBytes, &s) != nil || !s.withinLimits() {
			return nil, errDamaged
		}
		h, err := hashOf(s.Hash)
		if err != nil {
			return nil, err
		}
		if size == 0 {
			size = s.KeyBytes
		}
		return orDamaged(pbkdf2.Key(h, password, s.Salt, s.Iterations, size))
	case oidScrypt:
		var s struct {
			Salt                  []byte
			Cost, Block, Parallel int
		}
		if unmarshal(a.Parameters.FullBytes, &s) != nil || size == 0 || min(s.Cost, s.Block, s.Parallel) < 1 ||
			s.Cost > maxScryptBytes/128/s.Block/s.Parallel {
			return nil, errDamaged
		}
		return orDamaged(scrypt.Key([]byte(password), s.Salt, s.Cost, s.Block, s.Parallel, size))
	}
	return nil, notServed(a.Algorithm)
}

func orDamaged(key []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, errDamaged
	}
	return key, nil
}

// rehash returns the digest of start and suffix, then that of the result and suffix, and so on.
func rehash(h hash.Hash, start, suffix []byte, times int) []byte {
	sum := bytes.Clone(start)
	for range times {
		h.Reset()
		h.Write(sum)
		h.Write(suffix)
		sum = h.Sum(sum[:0])
	}
	return sum
}

// pbkdf1 is the way of PBES1 (RFC 8018), which OpenSSL before 1.1 took for keys.
func pbkdf1(newHash func() hash.Hash) func(string, stretching, cipherKind) (key, iv []byte) {
	return func(password string, s stretching, c cipherKind) (key, iv []byte) {
		sum := rehash(newHash(), append([]byte(password), s.Salt...), nil, s.Iterations)
		return sum[:c.keyBytes], sum[c.keyBytes : c.keyBytes+c.ivBytes]
	}
}

// jceksKeyAndIV is the way of Java's PBEWithMD5AndTripleDES: each half of the salt gives half of the bytes.
func jceksKeyAndIV(password string, s stretching, c cipherKind) (key, iv []byte) {
	half := len(s.Salt) / 2
	sum := slices.Concat(
		rehash(md5.New(), s.Salt[:half], []byte(password), s.Iterations),
		rehash(md5.New(), s.Salt[half:], []byte(password), s.Iterations),
	)
	return sum[:c.keyBytes], sum[c.keyBytes:]
}

// What pkcs12Derive is asked for.
const (
	forKey = 1
	forIV  = 2
	forMAC = 3
)

func pkcs12KeyAndIV(password string, s stretching, c cipherKind) (key, iv []byte) {
	key = pkcs12Derive(sha1.New(), forKey, password, s, c.keyBytes)
	return key, pkcs12Derive(sha1.New(), forIV, password, s, c.ivBytes)
}

// pkcs12Derive is the function of RFC 7292, appendix B.2.
func pkcs12Derive(h hash.Hash, purpose byte, password string, s stretching, size int) []byte {
	var secret []byte
	if password != noPassword {
		secret = inUTF16(password + "\x00")
	}
	width := h.BlockSize()
	input := slices.Concat(fillBlocks(s.Salt, width), fillBlocks(secret, width))
	var out []byte
	for len(out) < size {
		sum := rehash(h, append(bytes.Repeat([]byte{purpose}, width), input...), nil, s.Iterations)
		out = append(out, sum...)
		// Each block of the input is a number, and grows by the repeated digest and 1.
		for block := range slices.Chunk(input, width) {
			carry := 1
			for i := width - 1; i >= 0; i-- {
				carry += int(block[i]) + int(sum[i%len(sum)])
				block[i] = byte(carry)
				carry >>= 8
			}
		}
	}
	return out[:size]
}

// fillBlocks repeats b up to the next multiple of width.
func fillBlocks(b []byte, width int) []byte {
	out := make([]byte, (len(b)+width-1)/width*width)
	for i := range out {
		out[i] = b[i%len(b)]
	}
	return out
}

// inUTF16 returns a password as JKS and PKCS12 digest it: in big-endian UTF-16.
func inUTF16(text string) []byte {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = binary.BigEndian.AppendUint16(out, unit)
	}
	return out
}
