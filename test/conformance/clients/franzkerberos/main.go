// Command franzkerberos makes the attempts to log in by GSSAPI that logins_test.go gives it with
// franz-go, and prints a line for each. It is a program of its own, to keep franz-go's Kerberos
// library out of the broker's go.mod.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
)

type attempt struct {
	Addrs                         []string
	User, Keytab, Krb5Conf, Topic string
}

func main() {
	var attempts []attempt
	if err := json.NewDecoder(os.Stdin).Decode(&attempts); err != nil {
		fmt.Fprintln(os.Stderr, "franzkerberos:", err)
		os.Exit(1)
	}
	for _, a := range attempts {
		result := "ok"
		if err := a.write(); err != nil {
			result = strings.ReplaceAll(err.Error(), "\n", " ")
		}
		fmt.Println("result:", result)
	}
}

func (a attempt) write() error {
	conf, err := config.Load(a.Krb5Conf)
	if err != nil {
		return err
	}
	keys, err := keytab.Load(a.Keytab)
	if err != nil {
		return err
	}
	auth := kerberos.Auth{Client: client.NewWithKeytab(a.User, conf.LibDefaults.DefaultRealm, keys, conf), Service: "kafka"}
	cl, err := kgo.NewClient(kgo.SeedBrokers(a.Addrs...), kgo.SASL(auth.AsMechanismWithClose()))
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := cl.Ping(context.Background()); err != nil {
		return err
	}
	return cl.ProduceSync(context.Background(), &kgo.Record{Topic: a.Topic}).FirstErr()
}
