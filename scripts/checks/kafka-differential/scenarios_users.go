package main

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func addUserScenarios() {
	const read, write, describe = kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe

	for name, edit := range map[string]func(*upsertion){
		"few-iterations":        func(u *upsertion) { u.Iterations = 4095 },
		"many-iterations":       func(u *upsertion) { u.Iterations = 16385 },
		"empty-name":            func(u *upsertion) { u.Name = "" },
		"long-name":             func(u *upsertion) { u.Name += strings.Repeat("x", 1024) },
		"unknown-mechanism":     func(u *upsertion) { u.Mechanism = 3 },
		"short-salted-password": func(u *upsertion) { u.SaltedPassword = u.SaltedPassword[1:] },
	} {
		scenario("users/"+name, func(s *run) {
			password := passwordOf(s.name("u"), secret)
			edit(&password)
			s.say("%s", s.admin().setPasswords(password))
		})
	}
	scenario("users/twice", func(s *run) {
		first := passwordOf(s.name("u"), secret)
		second := first
		second.Mechanism, second.SaltedPassword = 2, make([]byte, 64)
		s.say("%s", s.admin().setPasswords(first, second, passwordOf(s.name("other"), secret)))
	})
	scenario("users/delete-unknown", func(s *run) { s.say("%s", s.admin().deleteUser(s.name("u"))) })
	scenario("users/describe", func(s *run) {
		user := s.user("u", secret)
		s.say("%s", s.admin().describeUsers(user, s.name("unknown")))
		s.say("%s", s.admin().describeUsers(user, user))
	})
	scenario("users/without-permission", func(s *run) {
		user := s.user("u", secret)
		c := s.as(user)
		s.say("%s %s", c.setPasswords(passwordOf(user, "new")), c.describeUsers(user))
		s.say("%s %s %s", c.createACLs(aclOf(user, "t", read)), c.describeACLs(filterOf(user)), c.deleteACLs(user))
		s.say("%s %s", c.setQuota("user", &user, "producer_byte_rate", 1), c.describeQuotas("user", 0, &user))
	})

	for name, edit := range map[string]func(*acl){
		"write-on-a-group":        func(a *acl) { a.ResourceType, a.Operation = kmsg.ACLResourceTypeGroup, write },
		"principal-without-colon": func(a *acl) { a.Principal = "billing" },
		"principal-is-a-group":    func(a *acl) { a.Principal = "Group:x" },
		"principal-is-anonymous":  func(a *acl) { a.Principal = "User:ANONYMOUS" },
		"empty-resource":          func(a *acl) { a.ResourceName = "" },
		"other-cluster":           func(a *acl) { a.ResourceType = kmsg.ACLResourceTypeCluster },
		"operation-any":           func(a *acl) { a.Operation = kmsg.ACLOperationAny },
		"pattern-match":           func(a *acl) { a.ResourcePatternType = kmsg.ACLResourcePatternTypeMatch },
		"one-host":                func(a *acl) { a.Host = "192.0.2.1" },
		"literal-with-a-star":     func(a *acl) { a.ResourceName += "*" },
		"prefix-is-a-star":        func(a *acl) { a.ResourceName = "*"; prefixed(a) },
		"deny":                    func(a *acl) { a.PermissionType = kmsg.ACLPermissionTypeDeny },
	} {
		scenario("acls/create-"+name, func(s *run) {
			s.say("%s", s.admin().createACLs(aclOf(s.name("u"), s.name("t"), read, edit)))
		})
	}
	scenario("acls/repeated-for-an-unknown-user", func(s *run) {
		one := aclOf(s.name("u"), s.name("t"), kmsg.ACLOperationAll)
		s.say("%s %s", s.admin().createACLs(one), s.admin().createACLs(one))
		s.applied()
		s.eachVersion(kmsg.DescribeACLs, 1, 3, func() string { return s.admin().describeACLs(filterOf(s.name("u"))) })
	})
	scenario("acls/filters", func(s *run) {
		user, topic := s.name("u"), s.name("orders")
		s.allow(aclOf(user, topic, read), aclOf(user, s.name("ord"), write, prefixed), aclOf(user, "*", read),
			aclOf(user, s.name("other"), read), aclOf(user, topic, read, onGroup))
		for _, edit := range []func(*aclFilter){
			func(f *aclFilter) { f.ResourceName, f.ResourceType, f.ResourcePatternType = &topic, 2, 2 },
			func(f *aclFilter) { f.ResourceName = &topic },
			func(f *aclFilter) { f.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed },
			func(f *aclFilter) { f.Operation = describe },
			func(f *aclFilter) { f.PermissionType = kmsg.ACLPermissionTypeDeny },
			func(f *aclFilter) { f.ResourceType = kmsg.ACLResourceTypeDelegationToken },
		} {
			s.say("%s", s.admin().describeACLs(filterOf(user), edit))
		}
	})
	scenario("acls/delete", func(s *run) {
		user := s.user("u", secret)
		s.allow(aclOf(user, s.name("t"), kmsg.ACLOperationAll), aclOf(user, s.name("g"), read, onGroup, prefixed))
		c := s.as(user)
		s.say("%s", c.find(s.name("t")))
		s.say("%s", s.admin().deleteACLs(user, s.name("nobody")))
		s.applied()
		s.say("%s %s", c.find(s.name("t")), s.admin().describeACLs(filterOf(user)))
	})
	scenario("acls/all-users", func(s *run) {
		s.allow(aclOf("*", s.name("t"), read))
		s.say("a user: %s", s.as(s.user("u", secret)).find(s.name("t")))
		s.say("anonymous: %s", s.dialTLS(logins.tls, "").find(s.name("t")))
	})
	scenario("acls/creator-gains-nothing", func(s *run) {
		user, topic := s.user("u", secret), s.name("t")
		s.allow(aclOf(user, topic, kmsg.ACLOperationCreate))
		c := s.as(user)
		s.say("%s", c.createTopic(topic))
		s.applied()
		s.say("%s, %s", c.find(topic), code(ask(c, deletion(topic)).Topics[0].ErrorCode))
	})

	scenario("quotas/set-describe-remove", func(s *run) {
		user, c := s.name("u"), s.admin()
		s.say("%s %s", c.setQuota("user", &user, "producer_byte_rate", 1e6),
			c.setQuota("user", &user, "consumer_byte_rate", 2e6))
		s.applied()
		s.say("%s", c.describeQuotas("user", 0, &user))
		s.say("%s %s", c.setQuota("user", &user, "producer_byte_rate", -1),
			c.setQuota("user", nil, "producer_byte_rate", 1e9))
		s.applied()
		s.say("%s %s", c.describeQuotas("user", 0, &user), c.describeQuotas("user", 1, nil))
		s.say("%s %s", c.describeQuotas("client-id", 0, &user), c.describeQuotas("other", 0, &user))
	})
	scenario("quotas/users-and-client-ids", func(s *run) {
		user, client, c := s.name("u"), s.name("c"), s.admin()
		ofUser, ofClient := quotaPart{Type: "user", Name: &user}, quotaPart{Type: "client-id", Name: &client}
		s.say("%s %s %s %s %s", c.limit(1, ofUser), c.limit(2, ofClient), c.limit(3, ofClient, ofUser),
			c.limit(4, ofUser, quotaPart{Type: "client-id"}), c.limit(5, quotaPart{Type: "user"}, ofClient))
		s.applied()
		isUser := quotaFilter{EntityType: "user", Match: &user}
		isClient := quotaFilter{EntityType: "client-id", Match: &client}
		for _, filters := range [][]quotaFilter{
			{isUser},
			{isClient},
			{isUser, isClient},
			{isUser, {EntityType: "client-id", MatchType: 1}},
			{isUser, {EntityType: "client-id", MatchType: 2}},
			{isClient, {EntityType: "user", MatchType: 1}},
			{isClient, {EntityType: "user", MatchType: 2}},
		} {
			s.say("%s, strictly %s", c.limits(false, filters), c.limits(true, filters))
		}
	})
	scenario("quotas/invalid-entities", func(s *run) {
		c, ofUser := s.admin(), quotaPart{Type: "user", Name: ptr(s.name("u"))}
		s.say("%s %s %s %s", c.limit(1), c.limit(1, quotaPart{Type: "client-id", Name: ptr("")}),
			c.limit(1, ofUser, quotaPart{Type: "other"}), c.limit(1, ofUser, quotaPart{Type: "ip"}))
	})
	for name, quota := range map[string]struct {
		kind, key string
		value     float64
	}{
		"zero":               {"user", "producer_byte_rate", 0},
		"fractional":         {"user", "producer_byte_rate", 1.5},
		"unknown":            {"user", "other", 1},
		"by-client-id":       {"client-id", "producer_byte_rate", 1000},
		"request-percentage": {"user", "request_percentage", 50},
	} {
		scenario("quotas/"+name, func(s *run) {
			s.say("%s", s.admin().setQuota(quota.kind, ptr(s.name("u")), quota.key, quota.value))
		})
	}
}
