package main

// Logins, and the requests about users and ACLs.

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// logins describes a broker at which the users admin and plain have the password secret, and admin may do everything.
var logins struct{ folder, tls, saslTLS string }

const secret = "secret"

func sure[T any](value T, err error) T {
	if err != nil {
		breakOff("%v", err)
	}
	return value
}

func keyFile(name string) []byte { return sure(os.ReadFile(filepath.Join(logins.folder, name))) }

// tlsWith returns a configuration that presents the certificate with this name, whichever CAs the server asks for.
func tlsWith(name string) *tls.Config {
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	config.RootCAs.AppendCertsFromPEM(keyFile("ca.pem"))
	if name != "" {
		pair := sure(tls.X509KeyPair(keyFile(name+".pem"), keyFile(name+".key")))
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return config
}

func (s *run) dialTLS(address, certificate string) *conn {
	c := s.dial(address)
	c.socket = tls.Client(c.socket, tlsWith(certificate))
	return c
}

func (c *conn) handshake(mechanism string) *conn {
	must("the handshake", ask(c, &kmsg.SASLHandshakeRequest{Mechanism: mechanism}).ErrorCode)
	return c
}

func (s *run) begin(mechanism string) *conn { return s.dial(s.sasl).handshake(mechanism) }

func (c *conn) authenticate(message string) *kmsg.SASLAuthenticateResponse {
	return ask(c, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(message)})
}

// bare sends a message of a login with only its length, as after version 0 of the handshake.
func (c *conn) bare(message string) string {
	_, err := c.socket.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
	c.check(err)
	var length int32
	c.check(binary.Read(c.socket, binary.BigEndian, &length))
	answer := make([]byte, length)
	_, err = io.ReadFull(c.socket, answer)
	c.check(err)
	return string(answer)
}

func (c *conn) plain(user, password string) string {
	return code(c.authenticate("\x00" + user + "\x00" + password).ErrorCode)
}

func (s *run) admin() *conn {
	if s.shared["admin"] == nil {
		c := s.begin("PLAIN")
		must("the login", c.authenticate("\x00admin\x00"+secret).ErrorCode)
		s.shared["admin"] = c
	}
	return s.shared["admin"]
}

// scram sends both messages of SCRAM-SHA-256, and returns the code of each. edit changes the second before its proof.
func (c *conn) scram(first, password string, edit func(string) string) string {
	response := c.authenticate(first)
	if response.ErrorCode != 0 {
		return code(response.ErrorCode)
	}
	header := strings.Join(strings.SplitN(first, ",", 3)[:2], ",") + ","
	challenge := strings.Split(string(response.SASLAuthBytes), ",")
	salt := sure(base64.StdEncoding.DecodeString(challenge[1][2:]))
	key := sure(pbkdf2.Key(sha256.New, password, salt, sure(strconv.Atoi(challenge[2][2:])), sha256.Size))
	final := edit("c=" + base64.StdEncoding.EncodeToString([]byte(header)) + "," + challenge[0])
	proof := mac(key, "Client Key")
	stored := sha256.Sum256(proof)
	for i, b := range mac(stored[:], first[len(header):]+","+string(response.SASLAuthBytes)+","+final) {
		proof[i] ^= b
	}
	return "ok, then " + code(c.authenticate(final+",p="+base64.StdEncoding.EncodeToString(proof)).ErrorCode)
}

func mac(key []byte, text string) []byte {
	hash := hmac.New(sha256.New, key)
	hash.Write([]byte(text))
	return hash.Sum(nil)
}

func firstOf(user string) string { return "n,,n=" + user + ",r=abcdef" }

// as returns a connection of a user that has the usual password.
func (s *run) as(user string) *conn {
	c := s.begin("SCRAM-SHA-256")
	if answer := c.scram(firstOf(user), secret, itself); answer != "ok, then ok" {
		breakOff("the login failed: %s", answer)
	}
	return c
}

type upsertion = kmsg.AlterUserSCRAMCredentialsRequestUpsertion

func passwordOf(user, password string) upsertion {
	salt := []byte("salt")
	key := sure(pbkdf2.Key(sha256.New, password, salt, 4096, sha256.Size))
	return upsertion{Name: user, Mechanism: 1, Iterations: 4096, Salt: salt, SaltedPassword: key}
}

func (c *conn) alterUsers(request *kmsg.AlterUserSCRAMCredentialsRequest) string {
	return set(ask(c, request).Results, func(r kmsg.AlterUserSCRAMCredentialsResponseResult) string {
		return code(r.ErrorCode)
	})
}

func (c *conn) setPasswords(upsertions ...upsertion) string {
	return c.alterUsers(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: upsertions})
}

func (c *conn) deleteUser(user string) string {
	return c.alterUsers(&kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user, Mechanism: 1}},
	})
}

func (c *conn) describeUsers(users ...string) string {
	request := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, user := range users {
		request.Users = append(request.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: user})
	}
	response := ask(c, request)
	type result = kmsg.DescribeUserSCRAMCredentialsResponseResult
	type info = kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo
	return code(response.ErrorCode) + " " + set(response.Results, func(r result) string {
		return code(r.ErrorCode) + list(r.CredentialInfos, func(i info) string {
			return fmt.Sprintf("mechanism=%d iterations=%d", i.Mechanism, i.Iterations)
		})
	})
}

// user creates a user, and returns its name.
func (s *run) user(label, password string) string {
	if answer := s.admin().setPasswords(passwordOf(s.name(label), password)); answer != "{ok}" {
		breakOff("no user: %s", answer)
	}
	s.applied()
	return s.name(label)
}

// applied waits until the broker has applied all changes: Kafka's does so in order, after its controller has answered.
func (s *run) applied() {
	marker := aclOf("marker", s.name(rand.Text()), kmsg.ACLOperationRead)
	s.admin().createACLs(marker)
	s.await("a change", func() bool {
		named := func(f *aclFilter) { f.ResourceName = &marker.ResourceName }
		return s.admin().describeACLs(filterOf("marker"), named) != "ok {}"
	})
}

// token returns a JWT of the issuer. A claim that is nil is left out.
func token(key string, changes map[string]any) string {
	now := time.Now().Unix()
	claims := map[string]any{"iss": "https://issuer.example", "aud": "kafka", "sub": "token",
		"iat": now, "exp": now + 3600}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"RS256","kid":"first"}`)) + "." + encode(sure(json.Marshal(claims)))
	block, _ := pem.Decode(keyFile(cmp.Or(key, "issuer") + ".key"))
	private := sure(x509.ParsePKCS8PrivateKey(block.Bytes)).(*rsa.PrivateKey)
	hash := sha256.Sum256([]byte(signed))
	return signed + "." + encode(sure(rsa.SignPKCS1v15(nil, private, crypto.SHA256, hash[:])))
}

// bearer sends a token, and confirms a refusal.
func (c *conn) bearer(token, extensions string) string {
	response := c.authenticate("n,,\x01auth=Bearer " + token + "\x01" + extensions + "\x01")
	if response.ErrorCode != 0 || len(response.SASLAuthBytes) == 0 {
		return fmt.Sprintf("%s lifetime=%t", code(response.ErrorCode), response.SessionLifetimeMillis > 0)
	}
	return fmt.Sprintf("%s, then %s", bytes.TrimSpace(response.SASLAuthBytes), code(c.authenticate("\x01").ErrorCode))
}

type (
	acl       = kmsg.CreateACLsRequestCreation
	aclFilter = kmsg.DescribeACLsRequest
)

func aclOf(user, topic string, operation kmsg.ACLOperation, edits ...func(*acl)) acl {
	created := acl{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, Principal: "User:" + user, Host: "*",
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: operation,
		PermissionType: kmsg.ACLPermissionTypeAllow}
	for _, edit := range edits {
		edit(&created)
	}
	return created
}

func onGroup(a *acl)  { a.ResourceType = kmsg.ACLResourceTypeGroup }
func prefixed(a *acl) { a.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed }

func (c *conn) createACLs(acls ...acl) string {
	return list(ask(c, &kmsg.CreateACLsRequest{Creations: acls}).Results, func(r kmsg.CreateACLsResponseResult) string {
		return code(r.ErrorCode)
	})
}

func (s *run) allow(acls ...acl) {
	s.admin().createACLs(acls...)
	s.applied()
}

func filterOf(user string) aclFilter {
	return aclFilter{Principal: ptr("User:" + user),
		ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
}

func (c *conn) describeACLs(filter aclFilter, edits ...func(*aclFilter)) string {
	for _, edit := range edits {
		edit(&filter)
	}
	response := ask(c, &filter)
	return code(response.ErrorCode) + " " + set(response.Resources, func(r kmsg.DescribeACLsResponseResource) string {
		return fmt.Sprint(r.ResourceType, " ", r.ResourcePatternType, " ", r.ResourceName, " ",
			set(r.ACLs, func(a kmsg.DescribeACLsResponseResourceACL) string {
				return fmt.Sprint(a.Principal, " ", a.Host, " ", a.PermissionType, " ", a.Operation)
			}))
	})
}

func (c *conn) deleteACLs(users ...string) string {
	request := kmsg.NewPtrDeleteACLsRequest()
	for _, user := range users {
		request.Filters = append(request.Filters, kmsg.DeleteACLsRequestFilter{Principal: ptr("User:" + user),
			ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1})
	}
	return list(ask(c, request).Results, func(r kmsg.DeleteACLsResponseResult) string {
		return code(r.ErrorCode) + " " + set(r.MatchingACLs, func(a kmsg.DeleteACLsResponseResultMatchingACL) string {
			return fmt.Sprint(a.ResourceType, " ", a.ResourcePatternType, " ", a.ResourceName, " ", a.Operation)
		})
	})
}

// find returns the code of Metadata, which shows whether the client may describe a topic.
func (c *conn) find(topic string) string {
	return code(ask(c, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).Topics[0].ErrorCode)
}

func (c *conn) createTopic(name string) string {
	topics := []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}
	return code(ask(c, &kmsg.CreateTopicsRequest{Topics: topics, TimeoutMillis: 30000}).Topics[0].ErrorCode)
}

func (c *conn) setQuota(kind string, name *string, key string, value float64) string {
	entries := []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: kind, Name: name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value, Remove: value < 0}},
	}}
	return code(ask(c, &kmsg.AlterClientQuotasRequest{Entries: entries}).Entries[0].ErrorCode)
}

func (c *conn) describeQuotas(kind string, match kmsg.QuotasMatchType, name *string) string {
	components := []kmsg.DescribeClientQuotasRequestComponent{{EntityType: kind, MatchType: match, Match: name}}
	response := ask(c, &kmsg.DescribeClientQuotasRequest{Components: components, Strict: true})
	return code(response.ErrorCode) + " " + set(response.Entries, func(e kmsg.DescribeClientQuotasResponseEntry) string {
		return text(e.Entity[0].Name) + set(e.Values, func(v kmsg.DescribeClientQuotasResponseEntryValue) string {
			return fmt.Sprintf("%s=%.0f", v.Key, v.Value)
		})
	})
}

type quotaPart = kmsg.AlterClientQuotasRequestEntryEntity
type quotaFilter = kmsg.DescribeClientQuotasRequestComponent

// limit sets the producer_byte_rate of an entity, in MB per second.
func (c *conn) limit(rate float64, entity ...quotaPart) string {
	ops := []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: rate * 1e6}}
	entries := []kmsg.AlterClientQuotasRequestEntry{{Entity: entity, Ops: ops}}
	return code(ask(c, &kmsg.AlterClientQuotasRequest{Entries: entries}).Entries[0].ErrorCode)
}

// limits returns the entities that match all filters, each with the rate that limit has set.
func (c *conn) limits(strict bool, filters []quotaFilter) string {
	response := ask(c, &kmsg.DescribeClientQuotasRequest{Components: filters, Strict: strict})
	return code(response.ErrorCode) + " " + set(response.Entries, func(e kmsg.DescribeClientQuotasResponseEntry) string {
		entity := set(e.Entity, func(part kmsg.DescribeClientQuotasResponseEntryEntity) string {
			return part.Type + ":" + text(part.Name)
		})
		return fmt.Sprintf("%s=%.0f", entity, e.Values[0].Value/1e6)
	})
}
