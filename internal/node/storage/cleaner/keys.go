package cleaner

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
)

// slotBytes is the size of an entry of Keys: 16 bytes of hash, and the offset plus one.
// An empty slot has zero there.
const slotBytes = 24

// Keys maps the keys of records to the offset of their newest record, in memory of a
// fixed size.
//
// It stores 128 bits of a hash instead of the key. If two keys had the same hash, the
// older record would be taken for a replaced one and deleted. So nobody must be able to
// find two such keys. That is why the hash is SHA-256 of a random salt and the key.
type Keys struct {
	mem   []byte
	slots uint64
	used  int
	room  int // keys that fit
	salt  [16]byte
	input []byte
}

// memoryFor returns the size in bytes of a map for a number of records, at most
// limitBytes. There is always room for one key.
func memoryFor(records, limitBytes int64) int64 {
	most := max(limitBytes/slotBytes, 2)
	return min(records+records/3+2, most) * slotBytes // over 3/4 full, searches take long
}

// newKeys returns an empty map in mem, which must be zero. load is how full it may get, 0
// to 1.
func newKeys(mem []byte, load float64) *Keys {
	k := &Keys{mem: mem, slots: uint64(len(mem) / slotBytes)}
	k.room = int(min(max(float64(k.slots)*load, 1), float64(k.slots-1)))
	rand.Read(k.salt[:]) // never fails (crypto/rand)
	return k
}

// share returns how full the map is, 0 to 1.
func (k *Keys) share() float64 { return float64(k.used) / float64(k.room) }

// put stores the offset of a key's newest record. It returns false if the key is new and
// the map is full.
func (k *Keys) put(key []byte, offset int64) bool {
	slot, hash, found := k.find(key)
	if !found {
		if k.used == k.room {
			return false
		}
		k.used++
		copy(slot, hash[:])
	}
	binary.LittleEndian.PutUint64(slot[16:], uint64(offset+1))
	return true
}

// newest returns the offset of a key's newest record.
func (k *Keys) newest(key []byte) (int64, bool) {
	slot, _, found := k.find(key)
	return int64(binary.LittleEndian.Uint64(slot[16:])) - 1, found
}

// find returns the slot of a key, or the empty one where it belongs. There always is an
// empty slot.
func (k *Keys) find(key []byte) (slot []byte, hash [16]byte, found bool) {
	k.input = append(append(k.input[:0], k.salt[:]...), key...)
	sum := sha256.Sum256(k.input)
	hash = [16]byte(sum[:])
	i, _ := bits.Mul64(binary.LittleEndian.Uint64(sum[16:]), k.slots)
	for ; ; i++ {
		if i == k.slots {
			i = 0
		}
		slot = k.mem[i*slotBytes : (i+1)*slotBytes]
		if binary.LittleEndian.Uint64(slot[16:]) == 0 {
			return slot, hash, false
		}
		if [16]byte(slot) == hash {
			return slot, hash, true
		}
	}
}
