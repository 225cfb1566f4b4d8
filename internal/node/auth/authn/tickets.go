package authn

import (
	"fmt"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1" // encoding/asn1 with the string type of Kerberos
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// The messages of RFC 4120, section 5, that a service sees. The library has them too, in a package that brings
// a parser for Windows's RPC and a DNS client along, and whose ticket has a field for its decrypted content that
// the sender can fill.

// The application tags of the messages. Those of a request and a reply are also their types.
const (
	tagTicket        = 1
	tagTicketContent = 3
	tagRequest       = 14
	tagReply         = 15
	tagReplyContent  = 27

	kerberosVersion = 5
)

// apRequest is AP-REQ.
type apRequest struct {
	Version       int                 `asn1:"explicit,tag:0"`
	Type          int                 `asn1:"explicit,tag:1"`
	Options       asn1.BitString      `asn1:"explicit,tag:2"`
	Ticket        asn1.RawValue       `asn1:"explicit,tag:3"`
	Authenticator types.EncryptedData `asn1:"explicit,tag:4"`
}

// sealedTicket is Ticket.
type sealedTicket struct {
	Version int                 `asn1:"explicit,tag:0"`
	Realm   string              `asn1:"generalstring,explicit,tag:1"`
	SName   types.PrincipalName `asn1:"explicit,tag:2"`
	EncPart types.EncryptedData `asn1:"explicit,tag:3"`
}

// ticket is EncTicketPart, without the authorization data at its end.
type ticket struct {
	Flags     asn1.BitString      `asn1:"explicit,tag:0"`
	Key       types.EncryptionKey `asn1:"explicit,tag:1"`
	CRealm    string              `asn1:"generalstring,explicit,tag:2"`
	CName     types.PrincipalName `asn1:"explicit,tag:3"`
	Transited transited           `asn1:"explicit,tag:4"`
	AuthTime  time.Time           `asn1:"generalized,explicit,tag:5"`
	StartTime time.Time           `asn1:"generalized,explicit,optional,tag:6"`
	EndTime   time.Time           `asn1:"generalized,explicit,tag:7"`
	RenewTill time.Time           `asn1:"generalized,explicit,optional,tag:8"`
	CAddr     types.HostAddresses `asn1:"explicit,optional,tag:9"`
}

type transited struct {
	Type     int32  `asn1:"explicit,tag:0"`
	Contents []byte `asn1:"explicit,tag:1"`
}

// apReply is AP-REP.
type apReply struct {
	Version int                 `asn1:"explicit,tag:0"`
	Type    int                 `asn1:"explicit,tag:1"`
	EncPart types.EncryptedData `asn1:"explicit,tag:2"`
}

// replyContent is EncAPRepPart, without a key of the server's own.
type replyContent struct {
	CTime    time.Time `asn1:"generalized,explicit,tag:0"`
	Cusec    int       `asn1:"explicit,tag:1"`
	Sequence int64     `asn1:"explicit,tag:3"`
}

func decodeMessage[M any](data []byte, tag int) (message M, ok bool) {
	_, err := asn1.UnmarshalWithParams(data, &message, fmt.Sprintf("application,explicit,tag:%d", tag))
	return message, err == nil
}

func encodeMessage[M any](message M, tag int) ([]byte, error) {
	data, err := asn1.Marshal(message)
	if err != nil {
		return nil, err
	}
	return withTag(data, tag)
}

func withTag(data []byte, tag int) ([]byte, error) {
	return asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Tag: tag, Bytes: data})
}
