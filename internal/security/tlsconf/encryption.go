package tlsconf

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/rc4"
	"crypto/sha1"
	"crypto/subtle"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"hash"
)

// This file opens what keytool and openssl have encrypted with a password, today or in the past. Some of these
// ciphers are weak. That concerns the file on its disk, and no connection, so refusing it would protect nothing.

// encrypted is an EncryptedPrivateKeyInfo (RFC 5958), or a part of a PKCS12 file.
type encrypted struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

var (
	errWrongPassword = errors.New("cannot be decrypted: the password is wrong")
	errDamaged       = errors.New("has encrypted data that cannot be read")
)

func notServed(algorithm asn1.ObjectIdentifier) error {
	return fmt.Errorf("is protected in a way that is not served (%v): write it again with AES, as "+
		`"openssl pkcs8 -topk8" and "openssl pkcs12 -export" do by default`, algorithm)
}

// cipherKind is a cipher with the sizes of its key and its initialization vector.
type cipherKind struct {
	keyBytes, ivBytes int
	decrypt           func(key, iv, data []byte) ([]byte, error)
}

var (
	singleDES = cipherKind{8, des.BlockSize, inCBC(des.NewCipher)}
	tripleDES = cipherKind{24, des.BlockSize, inCBC(des.NewTripleDESCipher)}
	twoKeyDES = cipherKind{16, des.BlockSize, inCBC(func(key []byte) (cipher.Block, error) {
		return des.NewTripleDESCipher(append(bytes.Clone(key), key[:8]...))
	})}
)

// pbes2Ciphers are those of PBES2 (RFC 8018), which is what all tools write today.
var pbes2Ciphers = map[string]cipherKind{
	"2.16.840.1.101.3.4.1.2":  {16, aes.BlockSize, inCBC(aes.NewCipher)},
	"2.16.840.1.101.3.4.1.22": {24, aes.BlockSize, inCBC(aes.NewCipher)},
	"2.16.840.1.101.3.4.1.42": {32, aes.BlockSize, inCBC(aes.NewCipher)},
	"1.2.840.113549.3.7":      tripleDES,
	"1.3.14.3.2.7":            singleDES,
}

// oldSchemes have one name for a cipher and for the way from the password to its key.
var oldSchemes = map[string]struct {
	cipherKind
	derive func(password string, s stretching, c cipherKind) (key, iv []byte)
}{
	"1.2.840.113549.1.5.3":    {singleDES, pbkdf1(md5.New)},
	"1.2.840.113549.1.5.10":   {singleDES, pbkdf1(sha1.New)},
	"1.2.840.113549.1.12.1.1": {cipherKind{16, 0, decryptRC4}, pkcs12KeyAndIV},
	"1.2.840.113549.1.12.1.2": {cipherKind{5, 0, decryptRC4}, pkcs12KeyAndIV},
	"1.2.840.113549.1.12.1.3": {tripleDES, pkcs12KeyAndIV},
	"1.2.840.113549.1.12.1.4": {twoKeyDES, pkcs12KeyAndIV},
	"1.2.840.113549.1.12.1.5": {cipherKind{16, rc2BlockBytes, decryptRC2}, pkcs12KeyAndIV},
	"1.2.840.113549.1.12.1.6": {cipherKind{5, rc2BlockBytes, decryptRC2}, pkcs12KeyAndIV},
	"1.3.6.1.4.1.42.2.19.1":   {tripleDES, jceksKeyAndIV},
}

const (
	oidPBES2        = "1.2.840.113549.1.5.13"
	oidKeyProtector = "1.3.6.1.4.1.42.2.17.1.1"
)

// open returns the decrypted data, which is one value of ASN.1.
func (e encrypted) open(password string) ([]byte, error) {
	plain, err := e.decrypt(password)
	if errors.Is(err, errWrongPassword) && password == "" {
		plain, err = e.decrypt(noPassword)
	}
	return plain, err
}

func (e encrypted) decrypt(password string) (plain []byte, err error) {
	switch e.Algorithm.Algorithm.String() {
	case oidPBES2:
		plain, err = e.decryptPBES2(password)
	case oidKeyProtector:
		plain, err = e.decryptJKS(password)
	default:
		plain, err = e.decryptOld(password)
	}
	if err != nil {
		return nil, err
	}
	// The padding of one wrong password in 256 looks right, and RC4 has none.
	if v, rest, err := readBER(plain, 0); err != nil || len(rest) > 0 || v.Tag != asn1.TagSequence {
		return nil, errWrongPassword
	}
	return plain, nil
}

// twoSteps are the parameters of PBES2 and PBMAC1: how a key comes from the password, and what is done with it.
type twoSteps struct{ Derivation, Use pkix.AlgorithmIdentifier }

func (e encrypted) decryptPBES2(password string) ([]byte, error) {
	var p twoSteps
	if unmarshal(e.Algorithm.Parameters.FullBytes, &p) != nil {
		return nil, errDamaged
	}
	c, ok := pbes2Ciphers[p.Use.Algorithm.String()]
	if !ok {
		return nil, notServed(p.Use.Algorithm)
	}
	var iv []byte
	if unmarshal(p.Use.Parameters.FullBytes, &iv) != nil || len(iv) != c.ivBytes {
		return nil, errDamaged
	}
	key, err := deriveKey(p.Derivation, password, c.keyBytes)
	if err != nil {
		return nil, err
	}
	return c.decrypt(key, iv, e.Data)
}

func (e encrypted) decryptOld(password string) ([]byte, error) {
	scheme, ok := oldSchemes[e.Algorithm.Algorithm.String()]
	if !ok {
		return nil, notServed(e.Algorithm.Algorithm)
	}
	var s stretching
	if unmarshal(e.Algorithm.Parameters.FullBytes, &s) != nil || !s.withinLimits() {
		return nil, errDamaged
	}
	key, iv := scheme.derive(password, s, scheme.cipherKind)
	return scheme.decrypt(key, iv, e.Data)
}

// decryptJKS undoes Java's KeyProtector: the data is a salt, the key under a stream of digests, and a digest.
func (e encrypted) decryptJKS(password string) ([]byte, error) {
	if len(e.Data) < 2*sha1.Size {
		return nil, errDamaged
	}
	secret := inUTF16(password)
	pad := e.Data[:sha1.Size]
	plain := bytes.Clone(e.Data[sha1.Size : len(e.Data)-sha1.Size])
	for i := 0; i < len(plain); i += sha1.Size {
		pad = digest(sha1.New, secret, pad)
		subtle.XORBytes(plain[i:], plain[i:], pad)
	}
	if !bytes.HasSuffix(e.Data, digest(sha1.New, secret, plain)) {
		return nil, errWrongPassword
	}
	return plain, nil
}

func digest(newHash func() hash.Hash, parts ...[]byte) []byte {
	h := newHash()
	for _, part := range parts {
		h.Write(part)
	}
	return h.Sum(nil)
}

func inCBC(newCipher func([]byte) (cipher.Block, error)) func(key, iv, data []byte) ([]byte, error) {
	return func(key, iv, data []byte) ([]byte, error) {
		block, err := newCipher(key)
		if err != nil {
			return nil, errDamaged
		}
		return decryptCBC(block.Decrypt, iv, data)
	}
}

func decryptRC2(key, iv, data []byte) ([]byte, error) {
	return decryptCBC(newRC2Key(key).decrypt, iv, data)
}

// decryptCBC decrypts blocks of the size of iv, and removes the padding.
func decryptCBC(decryptBlock func(dst, src []byte), iv, data []byte) ([]byte, error) {
	size := len(iv)
	if len(data) == 0 || len(data)%size != 0 {
		return nil, errDamaged
	}
	plain := make([]byte, len(data))
	for i := 0; i < len(data); i += size {
		block := plain[i : i+size]
		decryptBlock(block, data[i:i+size])
		subtle.XORBytes(block, block, iv)
		iv = data[i : i+size]
	}
	padding := int(plain[len(plain)-1])
	if padding < 1 || padding > size || !bytes.HasSuffix(plain, bytes.Repeat([]byte{byte(padding)}, padding)) {
		return nil, errWrongPassword
	}
	return plain[:len(plain)-padding], nil
}

func decryptRC4(key, _, data []byte) ([]byte, error) {
	stream, err := rc4.NewCipher(key)
	if err != nil {
		return nil, errDamaged
	}
	plain := make([]byte, len(data))
	stream.XORKeyStream(plain, data)
	return plain, nil
}
