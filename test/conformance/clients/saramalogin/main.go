// Command saramalogin makes the attempts to log in that logins_test.go gives it with
// github.com/IBM/sarama, and prints a line for each.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

type attempt struct {
	Addrs                               []string
	Protocol, Mechanism, User, Password string
	CAFile, KeyFile, Bearer, Topic      string
	Keytab, Krb5Conf, Realm             string
	Records, PauseMs                    int
}

func main() {
	var attempts []attempt
	if err := json.NewDecoder(os.Stdin).Decode(&attempts); err != nil {
		fmt.Fprintln(os.Stderr, "saramalogin:", err)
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
	cfg := sarama.NewConfig()
	cfg.ClientID, cfg.Version = "sarama", sarama.MaxVersion
	cfg.Producer.Return.Successes, cfg.Metadata.Retry.Max = true, 0
	cfg.Net.SASL.Enable = strings.HasPrefix(a.Protocol, "SASL")
	cfg.Net.SASL.Mechanism = sarama.SASLMechanism(a.Mechanism)
	cfg.Net.SASL.User, cfg.Net.SASL.Password, cfg.Net.SASL.TokenProvider = a.User, a.Password, a
	cfg.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		if a.Mechanism == sarama.SASLTypeSCRAMSHA256 {
			return &scramClient{hash: scram.SHA256}
		}
		return &scramClient{hash: scram.SHA512}
	}
	cfg.Net.SASL.GSSAPI = sarama.GSSAPIConfig{
		AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: a.Keytab, KerberosConfigPath: a.Krb5Conf, ServiceName: "kafka", Username: a.User, Realm: a.Realm,
	}
	if a.CAFile != "" {
		config, err := a.tlsConfig()
		if err != nil {
			return err
		}
		cfg.Net.TLS.Enable, cfg.Net.TLS.Config = true, config
	}
	producer, err := sarama.NewSyncProducer(a.Addrs, cfg)
	if err != nil {
		return err
	}
	defer producer.Close()
	for i := range a.Records {
		time.Sleep(time.Duration(min(i, 1)*a.PauseMs) * time.Millisecond)
		if _, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: a.Topic, Value: sarama.StringEncoder("sarama")}); err != nil {
			return err
		}
	}
	return nil
}

func (a attempt) tlsConfig() (*tls.Config, error) {
	authority, err := os.ReadFile(a.CAFile)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authority)
	if a.KeyFile == "" {
		return config, nil
	}
	own, err := tls.LoadX509KeyPair(a.KeyFile, a.KeyFile)
	config.Certificates = []tls.Certificate{own}
	return config, err
}

// Token makes an attempt a sarama.AccessTokenProvider.
func (a attempt) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: a.Bearer}, nil
}

// scramClient is the adapter that sarama leaves to its users.
type scramClient struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

func (c *scramClient) Begin(user, password, authzID string) error {
	client, err := c.hash.NewClient(user, password, authzID)
	if err == nil {
		c.ClientConversation = client.NewConversation()
	}
	return err
}
