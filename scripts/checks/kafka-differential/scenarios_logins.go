package main

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func addLoginScenarios() {
	scenario("handshake/unknown-mechanism", func(s *run) {
		c := s.dial(s.sasl)
		r := ask(c, &kmsg.SASLHandshakeRequest{Mechanism: "GSSAPI"})
		s.say("%s %s, %s", code(r.ErrorCode), set(r.SupportedMechanisms, itself), c.state())
	})
	scenario("handshake/missing", func(s *run) { s.say("%s", s.dial(s.sasl).plain("plain", secret)) })
	scenario("handshake/v0", func(s *run) {
		s.use(kmsg.SASLHandshake, 0)
		c := s.begin("PLAIN")
		s.say("%q, %s", c.bare("\x00plain\x00"+secret), c.state())
		s.say("%q", s.begin("PLAIN").bare("\x00plain\x00wrong"))
	})

	for name, message := range map[string]string{
		"right":                  "\x00plain\x00secret",
		"own-authorization-id":   "plain\x00plain\x00secret",
		"other-authorization-id": "admin\x00plain\x00secret",
		"wrong-password":         "\x00plain\x00wrong",
		"unknown-user":           "\x00nobody\x00secret",
		"empty-password":         "\x00plain\x00",
		"more-parts":             "\x00plain\x00secret\x00more",
	} {
		scenario("plain/"+name, func(s *run) {
			c := s.begin("PLAIN")
			r := c.authenticate(message)
			s.say("%s lifetime=%d, %s", code(r.ErrorCode), r.SessionLifetimeMillis, c.state())
		})
	}
	scenario("plain/second-login-of-another-user", func(s *run) {
		c := s.begin("PLAIN")
		s.say("%s", c.plain("plain", secret))
		if r := ask(c, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}); r.ErrorCode != 0 {
			s.say("handshake %s", code(r.ErrorCode))
			return
		}
		s.say("%s", c.plain("admin", secret))
	})

	// USER stands for the user's name
	for name, login := range map[string]struct{ label, stored, first, password, from, to string }{
		"right":                  {"u", secret, firstOf("USER"), secret, "", ""},
		"wrong-password":         {"u", secret, firstOf("USER"), "wrong", "", ""},
		"unknown-user":           {"u", secret, firstOf("USER-not"), secret, "", ""},
		"password-is-as-given":   {"u", "x²", firstOf("USER"), "x²", "", ""},
		"name-beyond-ascii":      {"zoë", secret, firstOf("USER"), secret, "", ""},
		"name-with-escapes":      {"a,b=c", secret, firstOf("USER"), secret, "", ""},
		"nonce-repeated":         {"u", secret, firstOf("USER"), secret, ",r=", ",r=abcdef"},
		"other-nonce":            {"u", secret, firstOf("USER"), secret, ",r=a", ",r=b"},
		"unknown-extension":      {"u", secret, firstOf("USER") + ",other=1", secret, "", ""},
		"channel-binding":        {"u", secret, "p=tls-unique,,n=USER,r=abcdef", secret, "", ""},
		"other-authorization-id": {"u", secret, "n,a=admin,n=USER,r=abcdef", secret, "", ""},
	} {
		scenario("scram/"+name, func(s *run) {
			user := strings.NewReplacer("=", "=3D", ",", "=2C").Replace(s.user(login.label, login.stored))
			c := s.begin("SCRAM-SHA-256")
			edit := func(final string) string { return strings.Replace(final, login.from, login.to, 1) }
			s.say("%s, %s", c.scram(strings.Replace(login.first, "USER", user, 1), login.password, edit), c.state())
		})
	}
	scenario("scram/user-deleted", func(s *run) {
		user := s.user("u", secret)
		c := s.as(user)
		s.say("%s", s.admin().deleteUser(user))
		s.applied()
		s.say("%s", c.state())
	})

	for name, claims := range map[string]map[string]any{
		"right":          {},
		"expired":        {"exp": time.Now().Unix() - 600, "iat": time.Now().Unix() - 1200},
		"other-issuer":   {"iss": "https://other.example"},
		"other-audience": {"aud": "other"},
		"without-sub":    {"sub": nil},
		"without-exp":    {"exp": nil},
		"without-iat":    {"iat": nil},
	} {
		scenario("token/"+name, func(s *run) {
			c := s.begin("OAUTHBEARER")
			s.say("%s, %s", c.bearer(token("", claims), ""), c.state())
		})
	}
	scenario("token/other-key", func(s *run) { s.say("%s", s.begin("OAUTHBEARER").bearer(token("forger", nil), "")) })
	scenario("token/unknown-extension", func(s *run) {
		s.say("%s", s.begin("OAUTHBEARER").bearer(token("", nil), "other=1\x01"))
	})
	scenario("token/second-login", func(s *run) {
		c := s.begin("OAUTHBEARER")
		for _, user := range []string{"token", "token", "other"} {
			s.say("%s", c.bearer(token("", map[string]any{"sub": user}), ""))
			if user != "other" {
				time.Sleep(1100 * time.Millisecond) // Kafka allows one login per second
				c.handshake("OAUTHBEARER")
			}
		}
	})
	scenario("token/idle-past-its-end", func(s *run) {
		c := s.begin("OAUTHBEARER")
		end := time.Unix(time.Now().Unix()+5, 0)
		s.say("%s", c.bearer(token("", map[string]any{"exp": end.Unix()}), ""))
		time.Sleep(time.Until(end) + 1500*time.Millisecond)
		s.say("%s", c.handshake("OAUTHBEARER").bearer(token("", nil), ""))
	})

	for certificate, principal := range map[string]string{
		"company": `CN=billing,OU=Pay,O=Acme\, Inc.,C=DE`,
		"escapes": `CN=a\=b\#c+UID=u,O=Acme`,
		"serial":  `CN=\ zoë,2.5.4.5=#130137`,
		"email":   `1.2.840.113549.1.9.1=#160b6140622e6578616d706c65,DC=example,STREET=Main,L=Town,ST=State`,
	} {
		scenario("certificate/subject-"+certificate, func(s *run) {
			s.allow(aclOf(principal, s.name("t"), kmsg.ACLOperationDescribe))
			c := s.dialTLS(logins.tls, certificate)
			s.say("%s, elsewhere %s", c.find(s.name("t")), c.find(s.name("other")))
		})
	}
	for name, certificate := range map[string]string{"none": "", "untrusted": "untrusted", "empty-subject": "empty"} {
		scenario("certificate/"+name, func(s *run) { s.say("%s", s.dialTLS(logins.tls, certificate).find(s.name("t"))) })
	}
	scenario("certificate/and-sasl", func(s *run) {
		s.allow(aclOf("plain", s.name("of-sasl"), kmsg.ACLOperationDescribe),
			aclOf(`CN=a\=b\#c+UID=u,O=Acme`, s.name("of-certificate"), kmsg.ACLOperationDescribe))
		c := s.dialTLS(logins.saslTLS, "escapes").handshake("PLAIN")
		s.say("%s: %s, %s", c.plain("plain", secret), c.find(s.name("of-sasl")), c.find(s.name("of-certificate")))
	})

	for name, logIn := range map[string]func(*run) (string, kgo.Opt){
		"plain": func(*run) (string, kgo.Opt) {
			return "plain", kgo.SASL(plain.Auth{User: "plain", Pass: secret}.AsMechanism())
		},
		"scram": func(s *run) (string, kgo.Opt) {
			user := s.user("u", secret)
			return user, kgo.SASL(scram.Auth{User: user, Pass: secret}.AsSha256Mechanism())
		},
		"token": func(*run) (string, kgo.Opt) {
			return "token", kgo.SASL(oauth.Auth{Token: token("", nil)}.AsMechanism())
		},
		"certificate": func(*run) (string, kgo.Opt) {
			return `CN=billing,OU=Pay,O=Acme\, Inc.,C=DE`, kgo.DialTLSConfig(tlsWith("company"))
		},
	} {
		scenario("franz-go/"+name, func(s *run) {
			user, login := logIn(s)
			topic, address := s.name("t"), s.sasl
			if name == "certificate" {
				address = logins.tls
			}
			s.admin().createTopic(topic)
			s.allow(aclOf(user, topic, kmsg.ACLOperationWrite), aclOf(user, topic, kmsg.ACLOperationRead))
			client := sure(kgo.NewClient(kgo.SeedBrokers(address), login, kgo.ConsumeTopics(topic)))
			defer client.Close()
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			s.say("written: %v", client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("a")}).FirstErr())
			s.say("read: %s", list(client.PollFetches(ctx).Records(), func(r *kgo.Record) string { return data(r.Value) }))
		})
	}
}
