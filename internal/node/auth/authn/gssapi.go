package authn

import (
	"bytes"
	"encoding/asn1"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/gssapi"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/chksumtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"github.com/tidemark-io/tidemark/internal/node/network/sasl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// The first messages of GSSAPI begin with the object identifier of Kerberos 5 and their kind (RFC 4121, 4.1).
const (
	kerberosOID   = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	requestPrefix = kerberosOID + "\x01\x00"
	replyPrefix   = kerberosOID + "\x02\x00"
)

const (
	// maxTicketBytes is more than Active Directory allows for a ticket with all the groups of a user.
	maxTicketBytes = 64 << 10
	// noSecurityLayer is the only layer that Kafka has: after the login, SASL leaves the bytes alone.
	noSecurityLayer = 1
	// Flags of a wrap token.
	wrapFromAcceptor = 1
	wrapSealed       = 2
)

// gssExchange is the mechanism GSSAPI (RFC 4752). The client sends its ticket, and may ask for the server's proof,
// which it confirms with an empty message. The server then offers its security layers, and the client chooses.
type gssExchange struct {
	k      *kerberos
	client netip.Addr
	now    func() time.Time

	claimed  string
	user     string // "" until the ticket is accepted
	key      types.EncryptionKey
	sequence uint32
	offered  bool
}

func (k *kerberos) begin(client netip.Addr) *gssExchange {
	return &gssExchange{k: k, client: client, now: time.Now}
}

func (g *gssExchange) Claimed() string { return g.claimed }

func (g *gssExchange) Next(message []byte) (answer []byte, grant *sasl.Grant, err error) {
	switch {
	case len(message) > maxTicketBytes:
		err = fmt.Errorf("a message of GSSAPI has more than %d bytes", maxTicketBytes)
	case g.user == "":
		answer, err = g.accept(message)
	case !g.offered:
		answer, err = g.offer()
	default:
		if err = g.checkChoice(message); err == nil {
			grant = &sasl.Grant{Principal: principal.User(g.user)}
		}
	}
	return answer, grant, err
}

func parseTicketMessage(message []byte) (req apRequest, t sealedTicket, ok bool) {
	var outer asn1.RawValue
	if _, err := asn1.Unmarshal(message, &outer); err != nil || outer.Class != asn1.ClassApplication || outer.Tag != 0 {
		return req, t, false
	}
	inner, ok := bytes.CutPrefix(outer.Bytes, []byte(requestPrefix))
	if ok {
		req, ok = decodeMessage[apRequest](inner, tagRequest)
	}
	if ok {
		t, ok = decodeMessage[sealedTicket](req.Ticket.Bytes, tagTicket)
	}
	return req, t, ok && req.Version == kerberosVersion && req.Type == tagRequest
}

func (g *gssExchange) accept(message []byte) ([]byte, error) {
	req, sealed, ok := parseTicketMessage(message)
	if !ok {
		return nil, errors.New("the message does not hold a ticket of Kerberos 5")
	}
	now := g.now()
	t, err := g.k.openTicket(sealed, g.client, now)
	if t.CRealm != "" {
		g.claimed = t.CName.PrincipalNameString() + "@" + t.CRealm
	}
	if err != nil {
		return nil, err
	}
	a, err := g.k.openAuthenticator(req.Authenticator, t, now)
	if err != nil {
		return nil, err
	}
	if a.Cksum.CksumType != chksumtype.GSSAPI {
		return nil, errors.New("the authenticator was made for something other than GSSAPI")
	}
	if g.user, err = g.k.cfg.Rules.Name(t.CName.NameString, t.CRealm, g.k.cfg.Realm); err != nil {
		return nil, err
	}
	g.key, g.sequence = t.Key, uint32(a.SeqNumber)
	if len(a.SubKey.KeyValue) > 0 {
		g.key = a.SubKey
	}
	if !hasFlag(req.Options, optionMutual) {
		return g.offer()
	}
	g.sequence %= 1 << 30 // some clients take larger numbers for negative
	return proof(t.Key, replyContent{CTime: a.CTime, Cusec: a.Cusec, Sequence: int64(g.sequence)})
}

// proof returns the message that shows the client that the server could open its ticket.
func proof(key types.EncryptionKey, content replyContent) ([]byte, error) {
	plain, err := encodeMessage(content, tagReplyContent)
	if err != nil {
		return nil, err
	}
	sealed, err := crypto.GetEncryptedData(plain, key, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	reply, err := encodeMessage(apReply{Version: kerberosVersion, Type: tagReply, EncPart: sealed}, tagReply)
	if err != nil {
		return nil, err
	}
	return withTag(append([]byte(replyPrefix), reply...), 0)
}

func (g *gssExchange) offer() ([]byte, error) {
	cipher, err := crypto.GetEtype(g.key.KeyType)
	if err != nil {
		return nil, err
	}
	g.offered = true
	token := gssapi.WrapToken{
		Flags: wrapFromAcceptor, EC: uint16(cipher.GetHMACBitLength() / 8), SndSeqNum: uint64(g.sequence),
		Payload: []byte{noSecurityLayer, 0, 0, 0},
	}
	if err := token.SetCheckSum(g.key, keyusage.GSSAPI_ACCEPTOR_SEAL); err != nil {
		return nil, err
	}
	return token.Marshal()
}

// checkChoice checks the client's last message. Like Kafka, it ignores the authorization id in it, which
// librdkafka fills with a setting: the user is always that of the ticket.
func (g *gssExchange) checkChoice(message []byte) error {
	var token gssapi.WrapToken
	if token.Unmarshal(message, false) != nil || token.Flags&wrapSealed != 0 || len(message) == gssapi.HdrLen {
		return errors.New("the last message is not a signed token of GSSAPI")
	}
	// Windows rotates what follows the header (RFC 4121, 4.2.5).
	body := message[gssapi.HdrLen:]
	turn := int(token.RRC) % len(body)
	body = slices.Concat(body[turn:], body[:turn])
	token.Payload, token.CheckSum = body[:len(token.Payload)], body[len(token.Payload):]
	if ok, _ := token.Verify(g.key, keyusage.GSSAPI_INITIATOR_SEAL); !ok { // its error has the right checksum
		return errors.New("the last message is not signed with the key of this login")
	}
	if len(token.Payload) < 4 || token.Payload[0] != noSecurityLayer {
		return errors.New("the client wants a security layer of SASL; use SASL_SSL instead")
	}
	return nil
}
