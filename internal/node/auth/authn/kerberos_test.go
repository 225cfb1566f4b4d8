package authn

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/gssapi"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/chksumtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/network/sasl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// These tests play KDC and client, to make the tickets that real ones would not. test/logins has the real ones.

var noon = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

func aesKey(fill byte) types.EncryptionKey {
	return types.EncryptionKey{KeyType: etypeID.AES256_CTS_HMAC_SHA1_96, KeyValue: bytes.Repeat([]byte{fill}, 32)}
}

var rc4Key = types.EncryptionKey{KeyType: etypeID.RC4_HMAC, KeyValue: bytes.Repeat([]byte{9}, 16)}

func keytabOf(host string, keys ...types.EncryptionKey) []byte {
	tab := keytab.New()
	for _, key := range keys {
		tab.Entries = append(tab.Entries, keytab.Entry{Principal: keytab.Principal{NumComponents: 2, Realm: "R", Components: []string{"kafka", host}}, Timestamp: noon, Key: key})
	}
	data, _ := tab.Marshal()
	return data
}

func serviceWith(t testing.TB, tab []byte) (*kerberos, error) {
	rules, _ := principal.ParseKerberosRules([]string{"DEFAULT"})
	c := config.Kerberos{Keytab: testkit.WriteFile(t, "keytab", tab), Service: "kafka", Host: "h", Realm: "R", Rules: rules}
	return newKerberos(c, &replays{}, slog.New(slog.DiscardHandler))
}

// attempt is what a client sends.
type attempt struct {
	host       string
	serviceKey types.EncryptionKey
	ticket     ticket
	proofKey   types.EncryptionKey
	proof      types.Authenticator
	options    asn1.BitString
	choiceKey  types.EncryptionKey
	choice     []byte
}

func bits(set ...int) asn1.BitString {
	b := asn1.BitString{Bytes: make([]byte, 4), BitLength: 32}
	for _, n := range set {
		b.Bytes[n/8] |= 0x80 >> (n % 8)
	}
	return b
}

func honest() *attempt {
	ann := types.PrincipalName{NameType: 1, NameString: []string{"ann"}}
	return &attempt{
		host: "h", serviceKey: aesKey(1), proofKey: aesKey(2), choiceKey: aesKey(2), options: bits(), choice: []byte("\x01\x00\x00\x00root"),
		ticket: ticket{Flags: bits(), Key: aesKey(2), CRealm: "R", CName: ann, AuthTime: noon, EndTime: noon.Add(time.Hour)},
		proof:  types.Authenticator{AVNO: 5, CRealm: "R", CName: ann, CTime: noon, Cksum: types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: make([]byte, 24)}},
	}
}

func (a *attempt) messages() (first, last []byte) {
	content, _ := encodeMessage(a.ticket, tagTicketContent)
	sealed, _ := crypto.GetEncryptedData(content, a.serviceKey, keyusage.KDC_REP_TICKET, 1)
	t, _ := encodeMessage(sealedTicket{Version: 5, Realm: "R", SName: types.PrincipalName{NameString: []string{"kafka", a.host}}, EncPart: sealed}, tagTicket)
	content, _ = a.proof.Marshal()
	sealed, _ = crypto.GetEncryptedData(content, a.proofKey, keyusage.AP_REQ_AUTHENTICATOR, 0)
	req, _ := encodeMessage(apRequest{
		Version: 5, Type: tagRequest, Options: a.options, Authenticator: sealed,
		Ticket: asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Tag: 3, Bytes: t},
	}, tagRequest)
	first, _ = withTag(append([]byte(requestPrefix), req...), 0)
	choice, _ := gssapi.NewInitiatorWrapToken(a.choice, a.choiceKey)
	last, _ = choice.Marshal()
	return first, last
}

func exchange(k *kerberos, now time.Time, first, last []byte) (*sasl.Grant, error) {
	g := k.begin(netip.MustParseAddr("127.0.0.1"))
	g.now = func() time.Time { return now }
	_, grant, err := g.Next(first)
	if err == nil && !g.offered {
		_, grant, err = g.Next(nil)
	}
	if err == nil && grant == nil {
		_, grant, err = g.Next(last)
	}
	return grant, err
}

func TestOnlyATicketThatPassesEveryCheckIsAccepted(t *testing.T) {
	k, err := serviceWith(t, keytabOf("h", rc4Key, aesKey(7), aesKey(1)))
	if err != nil {
		t.Fatal(err)
	}
	at := func(last byte) types.HostAddresses {
		return types.HostAddresses{{AddrType: 2, Address: []byte{127, 0, 0, last}}}
	}
	for i, c := range []struct {
		change  func(*attempt)
		refused string
	}{
		{func(*attempt) {}, ""},
		{func(a *attempt) { a.options, a.proof.SubKey, a.choiceKey = bits(optionMutual), aesKey(3), aesKey(3) }, ""},
		{func(a *attempt) { a.ticket.CAddr = at(1) }, ""},
		{func(a *attempt) {
			a.ticket.Transited.Contents, a.ticket.Flags = []byte("X"), bits(ticketTransitChecked)
		}, ""},
		{func(a *attempt) { a.host = "other" }, "the ticket is for"},
		{func(a *attempt) { a.serviceKey = aesKey(8) }, "no AES key"},
		{func(a *attempt) { a.serviceKey = rc4Key }, "no AES key"},
		{func(a *attempt) { a.ticket.Key, a.proofKey = rc4Key, rc4Key }, "only AES"},
		{func(a *attempt) { a.proof.SubKey = rc4Key }, "only AES"},
		{func(a *attempt) { a.ticket.EndTime = noon.Add(-6 * time.Minute) }, "has expired"},
		{func(a *attempt) { a.ticket.StartTime = noon.Add(6 * time.Minute) }, "not valid yet"},
		{func(a *attempt) { a.ticket.Flags = bits(ticketInvalid) }, "not valid yet"},
		{func(a *attempt) { a.ticket.Flags = bits(ticketAnonymous) }, "anonymous"},
		{func(a *attempt) { a.ticket.Transited.Contents = []byte("X") }, "other realms"},
		{func(a *attempt) { a.ticket.CAddr = at(2) }, "other addresses"},
		{func(a *attempt) { a.ticket.CRealm, a.proof.CRealm = "OTHER", "OTHER" }, "no rule"},
		{func(a *attempt) { a.proofKey = aesKey(4) }, "does not have the key"},
		{func(a *attempt) { a.proof.CName.NameString = []string{"root"} }, "another client"},
		{func(a *attempt) { a.proof.CRealm = "OTHER" }, "another client"},
		{func(a *attempt) { a.proof.CTime = noon.Add(-6 * time.Minute) }, "clock"},
		{func(a *attempt) { a.proof.CTime = noon.Add(6 * time.Minute) }, "clock"},
		{func(a *attempt) { a.proof.Cksum.CksumType = 1 }, "other than GSSAPI"},
		{func(a *attempt) { a.choiceKey = aesKey(4) }, "not signed"},
		{func(a *attempt) { a.choice[0] = 4 }, "security layer"},
	} {
		a := honest()
		c.change(a)
		first, last := a.messages()
		grant, err := exchange(k, noon, first, last)
		if c.refused == "" && (grant == nil || grant.Principal.Name != "ann") || c.refused != "" && (err == nil || !strings.Contains(err.Error(), c.refused)) {
			t.Errorf("case %d: %v, %v, want %q", i, grant, err, c.refused)
		}
	}
}

func TestTheLastMessageMayBeRotated(t *testing.T) {
	k, _ := serviceWith(t, keytabOf("h", aesKey(1)))
	first, last := honest().messages()
	binary.BigEndian.PutUint16(last[6:], 12)
	if grant, err := exchange(k, noon, first, slices.Concat(last[:16], last[len(last)-12:], last[16:len(last)-12])); grant == nil {
		t.Error(err)
	}
}

func TestAKerberosLoginCannotBeReplayed(t *testing.T) {
	k, _ := serviceWith(t, keytabOf("h", aesKey(1)))
	k.replays.note(nil, noon.Add(-2*maxClockSkew-4*time.Minute)) // the cache turns over in the middle of the test
	first, last := honest().messages()
	for minute := -5; minute <= 20; minute++ {
		if grant, err := exchange(k, noon.Add(time.Duration(minute)*time.Minute), first, last); (grant != nil) != (minute == -5) {
			t.Errorf("minute %d: %v, %v", minute, grant, err)
		}
	}
}

func TestAKeytabMustBeUsableAndIsReadAgain(t *testing.T) {
	good := keytabOf("h", aesKey('k'))
	for _, tab := range [][]byte{nil, []byte("text"), good[:len(good)-2], keytabOf("other", aesKey(1)), keytabOf("h", rc4Key)} {
		var refused *config.Error
		if _, err := serviceWith(t, tab); !errors.As(err, &refused) || strings.Contains(err.Error(), "kkkk") {
			t.Errorf("%x: %v", tab, err)
		}
	}
	k, _ := serviceWith(t, good)
	for i, c := range []struct {
		tab []byte
		in  bool
	}{{good, false}, {keytabOf("h", aesKey(1)), true}, {nil, true}, {good, false}} {
		os.WriteFile(k.cfg.Keytab, c.tab, 0o600)
		first, last := honest().messages()
		if grant, err := exchange(k, noon.Add(time.Duration(i)*keytabCheckEvery), first, last); (grant != nil) != c.in {
			t.Errorf("keytab %d: %v, %v", i, grant, err)
		}
	}
}

// FuzzGSSAPI also passes its input as what a client with a ticket may encrypt, as its last message, and as a keytab.
func FuzzGSSAPI(f *testing.F) {
	k, _ := serviceWith(f, keytabOf("h", aesKey(1)))
	a := honest()
	a.ticket.EndTime = noon.Add(-time.Hour)
	expired, last := a.messages()
	proof, _ := a.proof.Marshal()
	short, _ := asn1.Marshal(types.EncryptedData{EType: aesKey(1).KeyType, Cipher: []byte{1}})
	for _, seed := range [][]byte{expired, last, proof, short, keytabOf("h", aesKey(1))} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		withinMemory(t, len(data), func() {
			if grant, _ := exchange(k, noon, data, last); grant != nil {
				t.Fatalf("%v without a valid ticket", grant)
			}
			var sealed types.EncryptedData
			asn1.Unmarshal(data, &sealed)
			k.openAuthenticator(sealed, a.ticket, noon)
			sealed, _ = crypto.GetEncryptedData(data, a.ticket.Key, keyusage.AP_REQ_AUTHENTICATOR, 0)
			k.openAuthenticator(sealed, a.ticket, noon.Add(time.Hour))
			if (&gssExchange{key: aesKey(5)}).checkChoice(data) == nil {
				t.Fatal("a choice without the key")
			}
			new(keytab.Keytab).Unmarshal(data)
		})
	})
}
