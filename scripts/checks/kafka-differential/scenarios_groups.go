package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	scenario("find-coordinator/each-version", func(s *run) {
		g := s.group()
		s.eachVersion(kmsg.FindCoordinator, 0, 6, func() string {
			found := s.find(0, g.name)[0]
			return fmt.Sprintf("%s same=%t", s.showCoordinator(found), found.NodeID == g.node)
		})
	})
	scenario("find-coordinator/all-brokers-agree", func(s *run) {
		g := s.group()
		s.say("%s", list(s.nodes, func(node int32) string {
			r := ask(s.node(node), &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{g.name}})
			return fmt.Sprint(r.Coordinators[0].NodeID == g.node)
		}))
	})
	scenario("find-coordinator/several-groups", func(s *run) {
		a, b := s.groupNamed(s.name("a")), s.groupNamed(s.name("b"))
		s.say("%s", list(s.find(0, b.name, a.name, b.name), s.showCoordinator))
	})
	scenario("find-coordinator/no-keys", func(s *run) {
		s.say("%s", list(s.find(0), s.showCoordinator))
	})
	scenario("find-coordinator/long-group-id", func(s *run) {
		s.group()
		s.say("%s", code(s.find(0, s.name(strings.Repeat("g", 300)))[0].ErrorCode))
	})
	scenario("find-coordinator/does-not-create-the-group", func(s *run) {
		s.group()
		s.say("%s", s.listGroups(&kmsg.ListGroupsRequest{}))
	})

	scenario("join-group/each-version", func(s *run) {
		s.eachVersion(kmsg.JoinGroup, 0, 9, func() string {
			m := s.groupNamed(s.name(fmt.Sprint(len(s.conns)))).member("A")
			first := m.joinOnce()
			if first == "MEMBER_ID_REQUIRED" {
				return first + ", then " + m.joinOnce()
			}
			return first
		})
	})
	scenario("join-group/member-id-starts-with-the-client-id", func(s *run) {
		m := s.group().member("A")
		s.say("%s prefix=%t generation=%d", m.joinOnce(), strings.HasPrefix(m.id, "tester-"), m.joined.Generation)
	})
	scenario("join-group/fields-of-an-error", func(s *run) {
		m := s.group().member("A")
		m.joinOnce()
		s.say("type=%s leader=%q members=%d", text(m.joined.ProtocolType), m.joined.LeaderID, len(m.joined.Members))
	})
	scenario("join-group/second-member", func(s *run) {
		g, a := s.single()
		b := g.member("B")
		b.beginJoin()
		s.say("%s, heartbeat %s", g.state(), a.heartbeat())
		s.say("%s", a.join())
		s.say("%s", b.endJoin())
		s.say("%s", g.state())
	})
	scenario("join-group/waits-for-an-invited-member", func(s *run) {
		g, a := s.single()
		b := g.member("B")
		b.joinOnce()
		a.sendJoin()
		time.Sleep(time.Second)
		b.sendJoin()
		s.say("%s", a.endJoin())
	})
	scenario("join-group/unknown-member-of-unknown-group", func(s *run) {
		g := s.group()
		s.say("%s", g.member("A").unknown().join())
		s.say("%s", g.state())
	})
	scenario("join-group/unknown-member", func(s *run) {
		_, a := s.single()
		s.say("%s, heartbeat %s", a.unknown().join(), a.heartbeat())
	})
	scenario("join-group/empty-group-id", func(s *run) {
		g := s.group()
		g.name = ""
		s.say("%s", g.member("A").join())
	})
	scenario("join-group/session-timeout-of-three-seconds", func(s *run) {
		s.say("%s", s.group().member("A").with(func(m *member) { m.sessionMs = 3000 }).joinOnce())
	})
	scenario("join-group/session-timeout-limits", func(s *run) {
		g := s.group()
		for _, ms := range []int32{0, 30, 6000, 1_800_000, 1_800_001} {
			s.say("%d %s", ms, g.member("A").with(func(m *member) { m.sessionMs = ms }).joinOnce())
		}
	})
	scenario("join-group/refused-join-leaves-no-group", func(s *run) {
		g := s.group()
		s.say("%s, %s", g.member("A").with(func(m *member) { m.sessionMs = 10 }).joinOnce(), g.state())
	})
	scenario("join-group/no-protocols", func(s *run) {
		s.say("%s", s.group().member("A").with(func(m *member) { m.protocols = nil }).join())
	})
	scenario("join-group/empty-protocol-type", func(s *run) {
		s.say("%s", s.group().member("A").with(func(m *member) { m.kind = "" }).join())
	})
	scenario("join-group/other-protocol-type", func(s *run) {
		g, a := s.single()
		s.say("%s, heartbeat %s", g.member("B").with(func(m *member) { m.kind = "connect" }).joinOnce(), a.heartbeat())
	})
	scenario("join-group/only-member-changes-its-protocol", func(s *run) {
		_, a := s.single()
		a.protocols = []string{"sticky"}
		s.say("%s", a.join())
	})
	scenario("join-group/protocol-by-majority", func(s *run) {
		g := s.group()
		a, b, c := g.member("A"), g.member("B"), g.member("C")
		a.protocols, b.protocols, c.protocols = []string{
			"range",
			"sticky",
		}, []string{
			"sticky",
			"range",
		}, []string{
			"sticky",
			"range",
		}
		g.gather(a, b, c)
		s.say("%s", text(a.joined.Protocol))
	})
	scenario("join-group/only-common-protocol", func(s *run) {
		g := s.group()
		a, b := g.member("A"), g.member("B")
		a.protocols, b.protocols = []string{"range", "sticky"}, []string{"roundrobin", "sticky"}
		g.gather(a, b)
		s.say("%s", text(b.joined.Protocol))
	})
	scenario("join-group/follower-again-unchanged", func(s *run) {
		_, a, b := s.pair()
		s.say("%s, heartbeat %s", b.join(), a.heartbeat())
	})
	scenario("join-group/follower-again-with-new-subscription", func(s *run) {
		_, a, b := s.pair()
		b.topics = []string{"other"}
		b.beginJoin()
		s.say("heartbeat %s, %s", a.heartbeat(), a.join())
	})
	scenario("join-group/leader-again-unchanged", func(s *run) {
		_, a, b := s.pair()
		a.beginJoin()
		s.say("heartbeat %s, %s", b.heartbeat(), b.join())
	})
	scenario("join-group/leader-again-before-its-sync", func(s *run) {
		g := s.group()
		a := g.member("A")
		s.say("%s", a.join())
		s.say("%s", a.join())
	})
	scenario("join-group/retry-on-a-new-connection", func(s *run) {
		g, a := s.single()
		b := g.member("B")
		b.beginJoin()
		b.own.socket.Close()
		b.own = s.dial(s.addresses[g.node])
		b.sendJoin()
		time.Sleep(time.Second)
		s.say("%s", a.join())
		s.say("%s", b.endJoin())
	})
	scenario("join-group/slow-member-is-removed", func(s *run) {
		g := s.group()
		a, b := g.member("A"), g.member("B")
		a.rebalanceMs, b.rebalanceMs = 4000, 4000
		g.form(a)
		s.say("%s", b.join())
		s.say("heartbeat %s", a.heartbeat())
	})
	scenario("join-group/generation-after-all-left", func(s *run) {
		g, a := s.single()
		g.leave(a)
		s.say("%s", g.member("B").join())
	})
	scenario("join-group/group-that-has-only-offsets", func(s *run) {
		t := s.topic(1)
		g := s.group().store(t, mark(0, 7))
		s.say("%s, %s", g.member("A").join(), g.numbers(t, 0))
	})
	scenario("join-group/wrong-coordinator", func(s *run) {
		s.say("%s", s.group().elsewhere().member("A").join())
	})
	scenario("join-group/large-subscription", func(s *run) {
		g := s.group()
		a := g.member("A")
		a.userData = noise(200_000)
		s.say("%s, %s", a.join(), a.sync(a))
	})

	scenario("static-member/needs-no-invitation", func(s *run) {
		s.say("%s", s.group().static("A", "one").joinOnce())
	})
	scenario("static-member/id-starts-with-the-instance-id", func(s *run) {
		m := s.group().static("A", "one")
		m.join()
		s.say("%t", strings.HasPrefix(m.id, "one-"))
	})
	scenario("static-member/follower-restarts", func(s *run) {
		g, a, _ := s.staticPair()
		again := g.static("B2", "two")
		s.say("%s", again.join())
		s.say("%s, heartbeat %s, %s", again.sync(), a.heartbeat(), g.state())
	})
	scenario("static-member/leader-restarts", func(s *run) {
		g, _, b := s.staticPair()
		again := g.static("A2", "one")
		s.say("%s skip=%t", again.join(), again.joined.SkipAssignment)
		s.say("%s, heartbeat %s", again.sync(), b.heartbeat())
	})
	scenario("static-member/leader-restarts-in-v5", func(s *run) {
		g, _, _ := s.staticPair()
		s.use(kmsg.JoinGroup, 5)
		s.say("%s", g.static("A2", "one").join())
	})
	scenario("static-member/restarts-with-a-longer-session", func(s *run) {
		g := s.group()
		g.form(g.static("A", "one").with(func(m *member) { m.sessionMs = 6000 }))
		again := g.static("A2", "one")
		again.join()
		again.sync()
		again.heartbeat()
		time.Sleep(8 * time.Second)
		s.say("heartbeat %s", again.heartbeat())
	})
	scenario("static-member/restarts-before-the-leaders-sync", func(s *run) {
		// The leader is computing an assignment for the old member id.
		g := s.group()
		a, b := g.static("A", "one"), g.static("B", "two")
		g.gather(a, b)
		again := g.static("B2", "two")
		again.sendJoin()
		time.Sleep(time.Second)
		answer := a.sync(a, b)
		s.say("%s", answer)
		if strings.HasPrefix(answer, "ok") {
			again.endJoin()
			s.say("the new member: %s", again.sync())
		}
	})
	scenario("static-member/old-run-is-fenced", func(s *run) {
		t := s.topic(1)
		g, _, b := s.staticPair()
		g.static("B2", "two").join()
		s.say("heartbeat %s, sync %s", b.heartbeat(), b.sync())
		s.say("commit %s, join %s", b.commit(t, mark(0, 1)), b.join())
		s.say("leave %s", g.leave(b))
	})
	scenario("static-member/known-id-with-unknown-instance", func(s *run) {
		_, a, _ := s.staticPair()
		s.say("%s", a.with(func(m *member) { m.instance = ptr("three") }).heartbeat())
	})
	scenario("static-member/stays-although-it-is-slow", func(s *run) {
		g := s.group()
		a, b := g.static("A", "one"), g.member("B")
		a.rebalanceMs, b.rebalanceMs = 4000, 4000
		g.form(a)
		s.say("%s", b.join())
		s.say("heartbeat %s", a.heartbeat())
	})
	scenario("static-member/empty-instance-id", func(s *run) {
		g := s.group()
		a := g.static("A", "")
		g.form(a)
		s.say("%s", g.static("B", "").joinOnce())
		s.say("heartbeat %s", a.heartbeat())
	})

	scenario("sync-group/each-version", func(s *run) {
		_, a := s.single()
		s.eachVersion(kmsg.SyncGroup, 0, 5, func() string { return a.sync() })
	})
	scenario("sync-group/follower-waits-for-the-leader", func(s *run) {
		g := s.group()
		a, b := g.member("A"), g.member("B")
		g.gather(a, b)
		b.own.send(b.syncing())
		time.Sleep(500 * time.Millisecond)
		s.say("%s", g.state())
		s.say("%s, %s", a.sync(a, b), b.endSync())
	})
	scenario("sync-group/second-assignment-is-ignored", func(s *run) {
		_, a := s.single()
		s.say("%s", a.sync(a.with(func(m *member) { m.label = "nobody" })))
	})
	scenario("sync-group/wrong-generation", func(s *run) {
		_, a := s.single()
		s.say("%s, %s", a.shifted(-1).sync(), a.shifted(1).sync())
	})
	scenario("sync-group/unknown-member", func(s *run) {
		_, a := s.single()
		s.say("%s", a.unknown().sync())
	})
	scenario("sync-group/rebalance-ends-the-wait", func(s *run) {
		g := s.group()
		a, b := g.member("A"), g.member("B")
		g.gather(a, b)
		b.own.send(b.syncing())
		time.Sleep(500 * time.Millisecond)
		g.leave(a)
		s.say("%s", b.endSync())
		s.say("%s", b.join())
	})
	scenario("sync-group/protocol-in-the-response", func(s *run) {
		_, a := s.single()
		r := ask(a.own, a.syncing())
		s.say("%s %s", text(r.ProtocolType), text(r.Protocol))
	})
	scenario("sync-group/wrong-protocol", func(s *run) {
		_, a := s.single()
		request := a.syncing()
		request.Protocol = ptr("sticky")
		s.say("%s", a.syncWith(request))
	})
	scenario("sync-group/leader-never-syncs", func(s *run) {
		g := s.group()
		a, b := g.member("A"), g.member("B")
		a.rebalanceMs, b.rebalanceMs = 4000, 4000
		g.gather(a, b)
		s.say("%s, %s", b.sync(), g.state())
	})
	scenario("sync-group/follower-never-syncs", func(s *run) {
		g := s.group()
		a, b := g.member("A"), g.member("B")
		a.rebalanceMs, b.rebalanceMs = 4000, 4000
		g.gather(a, b)
		a.sync(a, b)
		time.Sleep(5500 * time.Millisecond)
		s.say("heartbeat %s, %s", a.heartbeat(), g.state())
	})

	scenario("heartbeat/each-version", func(s *run) {
		_, a := s.single()
		s.eachVersion(kmsg.Heartbeat, 0, 4, a.heartbeat)
	})
	scenario("heartbeat/wrong-generation", func(s *run) {
		_, a := s.single()
		s.say("%s, %s", a.shifted(-1).heartbeat(), a.shifted(1).heartbeat())
	})
	scenario("heartbeat/unknown-group", func(s *run) {
		g := s.group()
		s.say("%s, %s", g.member("A").unknown().heartbeat(), g.state())
	})
	scenario("heartbeat/keeps-the-session-and-silence-ends-it", func(s *run) {
		g := s.group()
		a, b := g.member("A"), g.member("B")
		a.sessionMs, b.sessionMs = 6000, 6000
		g.form(a, b)
		for range 9 {
			time.Sleep(time.Second)
			a.heartbeat()
		}
		s.say("%s, %s, %s", a.heartbeat(), b.heartbeat(), g.state())
	})
	scenario("heartbeat/commits-keep-the-session", func(s *run) {
		t, g := s.topic(1), s.group()
		a := g.member("A")
		a.sessionMs = 6000
		g.form(a)
		for offset := range int64(8) {
			time.Sleep(time.Second)
			a.commit(t, mark(0, offset))
		}
		s.say("%s", a.heartbeat())
	})
	scenario("heartbeat/closed-connection-keeps-the-member", func(s *run) {
		g, a := s.single()
		a.own.socket.Close()
		time.Sleep(time.Second)
		s.say("%s, %s", g.state(), a.heartbeat())
	})
	scenario("heartbeat/wrong-coordinator", func(s *run) {
		g, a := s.single()
		s.say("%s", a.with(func(m *member) { m.g = g.elsewhere() }).heartbeat())
	})

	scenario("leave-group/each-version", func(s *run) {
		g := s.group()
		s.eachVersion(kmsg.LeaveGroup, 0, 5, func() string {
			m := g.member("A")
			m.joinOnce()
			return g.leave(m) + ", again " + g.leave(m)
		})
	})
	scenario("leave-group/last-member", func(s *run) {
		g, a := s.single()
		s.say("%s, %s, heartbeat %s", g.leave(a), g.state(), a.heartbeat())
	})
	scenario("leave-group/leader", func(s *run) {
		g, a, b := s.pair()
		s.say("%s, heartbeat %s", g.leave(a), b.heartbeat())
		s.say("%s", b.join())
	})
	scenario("leave-group/no-members", func(s *run) {
		g, a := s.single()
		s.say("%s, heartbeat %s", g.leave(), a.heartbeat())
	})
	scenario("leave-group/while-waiting-to-join", func(s *run) {
		g, _ := s.single()
		b := g.member("B")
		b.beginJoin()
		s.say("%s, %s, %s", g.leave(b), b.endJoin(), g.state())
	})
	scenario("leave-group/completes-a-rebalance", func(s *run) {
		g, a := s.single()
		b := g.member("B")
		b.beginJoin()
		s.say("%s, %s", g.leave(a), b.endJoin())
	})

	scenario("offset-commit/v10-by-topic-id", func(s *run) {
		t, g := s.topic(1), s.group()
		s.use(kmsg.OffsetCommit, 10)
		s.say("%s %s", g.outsider().commit(t, mark(0, 4)), g.outsider().commit(s.missing(), mark(0, 4)))
		s.say("%s", g.numbers(t, 0))
	})
	scenario("offset-commit/without-membership-in-an-active-group", func(s *run) {
		t := s.topic(1)
		g, _ := s.single()
		s.say("%s", g.outsider().commit(t, mark(0, 4)))
	})
	scenario("offset-commit/without-membership-after-all-left", func(s *run) {
		t := s.topic(1)
		g, a := s.single()
		g.leave(a)
		s.say("%s", g.outsider().commit(t, mark(0, 4)))
	})
	scenario("offset-commit/no-generation-but-a-member-id", func(s *run) {
		// Tools that reset offsets fill in a name of their own.
		t, g := s.topic(1), s.group()
		s.say("%s, %s", g.outsider().unknown().commit(t, mark(0, 4)), g.numbers(t, 0))
	})
	scenario("offset-commit/generation-left-at-zero", func(s *run) {
		t, g := s.topic(1), s.group()
		s.eachVersion(kmsg.OffsetCommit, 2, 9, func() string { return g.outsider().shifted(1).commit(t, mark(0, 4)) })
	})
	scenario("offset-commit/after-leaving", func(s *run) {
		t := s.topic(1)
		g, a := s.single()
		g.leave(a)
		s.say("%s", a.commit(t, mark(0, 4)))
	})
	scenario("offset-commit/wrong-generation", func(s *run) {
		t := s.topic(1)
		g, a := s.single()
		s.say("%s %s %s", a.shifted(-1).commit(t, mark(0, 4)), a.shifted(1).commit(t, mark(0, 4)), g.numbers(t, 0))
	})
	scenario("offset-commit/unknown-member", func(s *run) {
		t := s.topic(1)
		_, a := s.single()
		s.say("%s", a.unknown().commit(t, mark(0, 4)))
	})
	scenario("offset-commit/while-others-join", func(s *run) {
		t := s.topic(1)
		g, a := s.single()
		g.member("B").beginJoin()
		s.say("%s, %s", a.commit(t, mark(0, 4)), g.numbers(t, 0))
	})
	scenario("offset-commit/before-the-leaders-sync", func(s *run) {
		t, g := s.topic(1), s.group()
		a := g.member("A")
		g.gather(a)
		s.say("%s", a.commit(t, mark(0, 4)))
	})
	scenario("offset-commit/topic-that-is-not-subscribed", func(s *run) {
		s.topic(1)
		_, a := s.single()
		s.say("%s", a.commit(s.topic(1), mark(0, 4)))
	})
	scenario("offset-commit/backwards-and-beyond-the-end", func(s *run) {
		t, g := s.five(), s.group()
		s.say("%s, %s", g.store(t, mark(0, 1000)).numbers(t, 0), g.store(t, mark(0, 2)).numbers(t, 0))
	})
	scenario("offset-commit/known-and-unknown-partition", func(s *run) {
		t, g := s.topic(1), s.group()
		s.say("%s, %s", g.outsider().commit(t, mark(0, 4), mark(1, 4)), g.numbers(t, 0, 1))
	})
	scenario("offset-commit/partition-named-twice", func(s *run) {
		t, g := s.topic(1), s.group()
		s.say("%s, %s", g.outsider().commit(t, mark(0, 4), mark(0, 2)), g.numbers(t, 0))
	})
	scenario("offset-commit/metadata", func(s *run) {
		t, g := s.topic(1), s.group()
		for _, metadata := range []*string{ptr("größe 1"), nil, ptr("")} {
			s.say("%s", g.store(t, noted(4, metadata)).offsets(t, 0))
		}
	})
	scenario("offset-commit/metadata-limit", func(s *run) {
		t, g := s.topic(1), s.group()
		for _, length := range []int{4096, 4097} {
			s.say("%s", g.outsider().commit(t, noted(int64(length), ptr(strings.Repeat("m", length)))))
		}
		s.say("%s", g.offsets(t, 0))
	})
	scenario("offset-commit/leader-epoch", func(s *run) {
		t, g, p := s.topic(1), s.group(), mark(0, 4)
		p.LeaderEpoch = 3
		s.say("%d", ask(g.store(t, p).coordinator(), g.asking(t, 0)).Groups[0].Topics[0].Partitions[0].LeaderEpoch)
	})
	scenario("offset-commit/retention-time-of-v2", func(s *run) {
		t, g := s.topic(1), s.group()
		s.use(kmsg.OffsetCommit, 2)
		request := g.outsider().committing(t, mark(0, 4))
		request.RetentionTimeMillis = day.Milliseconds()
		s.say("%s, %s", g.commitWith(request), g.numbers(t, 0))
	})
	scenario("offset-commit/empty-group-id", func(s *run) {
		// The default of group.id was empty before Kafka 2.2, and still is in several clients.
		t := s.topic(1)
		s.group()
		g := &group{s: s, node: s.nodes[0]}
		if found := s.find(0, "")[0]; found.ErrorCode == 0 {
			g.node = found.NodeID
		}
		s.say("%s, %s", g.outsider().commit(t, mark(0, 4)), g.offsets(t, 0))
	})
	scenario("offset-commit/wrong-coordinator", func(s *run) {
		s.say("%s", s.group().elsewhere().outsider().commit(s.topic(1), mark(0, 4)))
	})

	scenario("offset-fetch/each-version", func(s *run) {
		t := s.topic(2)
		g := s.group().store(t, noted(4, ptr("note")))
		s.eachVersion(kmsg.OffsetFetch, 1, 9, func() string { return g.offsets(t, 0, 1) })
	})
	scenario("offset-fetch/v10-by-topic-id", func(s *run) {
		t := s.topic(1)
		g := s.group().store(t, mark(0, 4))
		s.use(kmsg.OffsetFetch, 10)
		s.say("%s, %s", g.offsets(t, 0), g.offsets(s.missing(), 0))
	})
	scenario("offset-fetch/unknown-group", func(s *run) {
		t, g := s.topic(1), s.group()
		s.say("%s, %s", g.offsets(t, 0), g.offsets(nil))
	})
	scenario("offset-fetch/null-is-all-topics", func(s *run) {
		g := s.group().store(s.topic(3), mark(0, 4), mark(2, 5)).store(s.topic(1), mark(0, 6))
		s.eachVersion(kmsg.OffsetFetch, 2, 9, func() string { return g.offsets(nil) })
	})
	scenario("offset-fetch/empty-list", func(s *run) {
		g := s.group().store(s.topic(1), mark(0, 4))
		request := g.asking(nil)
		request.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{}
		s.say("%s", g.offsetsWith(request))
	})
	scenario("offset-fetch/require-stable", func(s *run) {
		t := s.topic(1)
		g := s.group().store(t, mark(0, 4))
		request := g.asking(t, 0)
		request.RequireStable = true
		s.say("%s", g.offsetsWith(request))
	})
	scenario("offset-fetch/several-groups", func(s *run) {
		t := s.topic(1)
		g := s.group().store(t, mark(0, 4))
		other := s.groupNamed(s.name("0"))
		for i := 1; other.node != g.node; i++ {
			other = s.groupNamed(s.name(fmt.Sprint(i)))
		}
		request := g.asking(t, 0)
		request.Groups = append(request.Groups, other.store(t, mark(0, 9)).asking(nil).Groups...)
		s.say("%s", g.offsetsWith(request))
	})
	scenario("offset-fetch/after-the-topic-was-created-again", func(s *run) {
		t := s.topic(1)
		g := s.group().store(t, mark(0, 4))
		s.say("%s", g.numbers(t.recreate(), 0))
	})

	scenario("offset-delete/group-without-members", func(s *run) {
		t := s.topic(2)
		g := s.group().store(t, mark(0, 4), mark(1, 5))
		s.say("%s, %s", g.deleteOffsets(t, 0), g.numbers(t, 0, 1))
	})
	scenario("offset-delete/last-offset-keeps-the-group", func(s *run) {
		t := s.topic(1)
		g := s.group().store(t, mark(0, 4))
		s.say("%s, %s", g.deleteOffsets(t, 0), g.state())
	})
	scenario("offset-delete/nothing-committed", func(s *run) {
		t := s.topic(2)
		s.say("%s", s.group().store(t, mark(0, 4)).deleteOffsets(t, 1))
	})
	scenario("offset-delete/unknown-group", func(s *run) {
		s.say("%s", s.group().deleteOffsets(s.topic(1), 0))
	})
	scenario("offset-delete/unknown-topic-and-partition", func(s *run) {
		t := s.topic(1)
		g := s.group().store(t, mark(0, 4))
		s.say("%s", g.deleteOffsets(s.missing(), 0))
		s.say("%s", g.deleteOffsets(t, 0, 3))
	})
	scenario("offset-delete/subscribed-topic", func(s *run) {
		t := s.topic(1)
		g, a := s.single()
		a.commit(t, mark(0, 4))
		s.say("%s, %s", g.deleteOffsets(t, 0), g.numbers(t, 0))
	})
	scenario("offset-delete/topic-that-is-no-longer-subscribed", func(s *run) {
		s.topic(1)
		old := s.topic(1)
		g, a := s.single()
		a.commit(old, mark(0, 4))
		s.say("%s, %s", g.deleteOffsets(old, 0), g.numbers(old, 0))
	})
	scenario("offset-delete/active-group-of-another-type", func(s *run) {
		t, g := s.topic(1), s.group()
		g.form(g.member("A").with(func(m *member) { m.kind = "connect" }))
		s.say("%s", g.deleteOffsets(t, 0))
	})

	scenario("describe-groups/each-version", func(s *run) {
		g, _, _ := s.pair()
		s.eachVersion(
			kmsg.DescribeGroups,
			0,
			5,
			func() string { return strings.ReplaceAll(g.details(), "metadata=true ", "") },
		)
	})
	scenario("describe-groups/unknown-group-in-v6", func(s *run) {
		g := s.group()
		s.use(kmsg.DescribeGroups, 6)
		s.say("%s", g.state())
	})
	scenario("describe-groups/member-fields", func(s *run) {
		g := s.group()
		g.form(g.member("A"), g.static("B", "two"))
		s.say("%s", set(g.description().Members, func(m described) string {
			return fmt.Sprintf(
				"%s instance=%s client=%s host has a slash=%t",
				s.label(m.MemberID),
				text(m.InstanceID),
				m.ClientID,
				strings.HasPrefix(m.ClientHost, "/"),
			)
		}))
	})
	scenario("describe-groups/while-members-join", func(s *run) {
		g, _ := s.single()
		g.member("B").beginJoin()
		s.say("%s", g.details())
	})
	scenario("describe-groups/before-the-leaders-sync", func(s *run) {
		g := s.group()
		g.gather(g.member("A"), g.member("B"))
		s.say("%s", g.details())
	})
	scenario("describe-groups/authorized-operations", func(s *run) {
		g := s.group().store(s.topic(1), mark(0, 4))
		s.say("%s", operations(g.description().AuthorizedOperations))
		r := ask(
			g.coordinator(),
			&kmsg.DescribeGroupsRequest{Groups: []string{g.name}, IncludeAuthorizedOperations: true},
		)
		s.say("read=%t", strings.Contains(operations(r.Groups[0].AuthorizedOperations), "READ"))
	})
	scenario("describe-groups/wrong-coordinator", func(s *run) {
		s.say("%s", s.group().elsewhere().state())
	})

	scenario("list-groups/each-version", func(s *run) {
		s.single()
		s.eachVersion(kmsg.ListGroups, 0, 5, func() string { return s.listGroups(&kmsg.ListGroupsRequest{}) })
	})
	scenario("list-groups/group-that-has-only-offsets", func(s *run) {
		s.group().store(s.topic(1), mark(0, 4))
		s.say("%s", s.listGroups(&kmsg.ListGroupsRequest{}))
	})
	scenario("list-groups/by-state", func(s *run) {
		s.single()
		s.groupNamed(s.name("idle")).store(s.topic(1), mark(0, 4))
		for _, states := range [][]string{{"Stable"}, {"EMPTY"}, {"Dead", "PreparingRebalance"}} {
			s.say("%v %s", states, s.listGroups(&kmsg.ListGroupsRequest{StatesFilter: states}))
		}
	})
	scenario("list-groups/unknown-state", func(s *run) {
		s.group().store(s.topic(1), mark(0, 4))
		s.say("%s", s.listGroups(&kmsg.ListGroupsRequest{StatesFilter: []string{"Running"}}))
	})

	scenario("delete-groups/each-version", func(s *run) {
		t, g := s.topic(1), s.group()
		s.eachVersion(kmsg.DeleteGroups, 0, 2, func() string {
			return g.store(t, mark(0, 4)).delete() + ", " + g.numbers(t, 0) + ", " + g.state()
		})
	})
	scenario("delete-groups/with-members", func(s *run) {
		g, a := s.single()
		s.say("%s, heartbeat %s", g.delete(), a.heartbeat())
	})
	scenario("delete-groups/generation-starts-again", func(s *run) {
		g, a := s.single()
		g.leave(a)
		s.say("%s, %s", g.delete(), s.listGroups(&kmsg.ListGroupsRequest{}))
		s.say("%s", g.member("B").join())
	})
	scenario("delete-groups/named-twice", func(s *run) {
		g := s.group().store(s.topic(1), mark(0, 4))
		r := ask(g.coordinator(), &kmsg.DeleteGroupsRequest{Groups: []string{g.name, g.name}})
		s.say(
			"%s",
			list(r.Groups, func(result kmsg.DeleteGroupsResponseGroup) string { return code(result.ErrorCode) }),
		)
	})
	scenario("delete-groups/wrong-coordinator", func(s *run) {
		s.say("%s", s.group().store(s.topic(1), mark(0, 4)).elsewhere().delete())
	})

	scenario("static-member/leave-with-unknown-instance", func(s *run) {
		g, a, _ := s.staticPair()
		s.say("%s", g.leave(a.with(func(m *member) { m.instance = ptr("three") })))
		s.say("%s", g.leave(a.with(func(m *member) { m.instance, m.id = ptr("three"), "" })))
		s.say("%s", g.state())
	})
	scenario("static-member/leaves-by-instance-id", func(s *run) {
		g, a, b := s.staticPair()
		s.say("%s", g.leave(b.with(func(m *member) { m.id = "" })))
		s.say("%s, heartbeat %s", g.state(), a.heartbeat())
	})
	scenario("offset-commit/unknown-group-with-generation", func(s *run) {
		t, g := s.topic(1), s.group()
		a := g.member("A").unknown().with(func(m *member) { m.generation = 3 })
		s.eachVersion(kmsg.OffsetCommit, 2, 9, func() string { return a.commit(t, mark(0, 1)) })
		s.say("%s", g.state())
	})
	scenario("find-coordinator/other-types", func(s *run) {
		s.say("%s", s.showCoordinator(s.find(9, s.name("g"))[0]))
		s.say("%s", s.showCoordinator(s.find(2, s.name("g"))[0]))
	})
	scenario("list-groups/filters", func(s *run) {
		s.single()
		for _, kind := range []string{"classic", "Classic", "consumer", "nonsense"} {
			s.say("%s", s.listGroups(&kmsg.ListGroupsRequest{TypesFilter: []string{kind}}))
		}
		s.say("%s", s.listGroups(&kmsg.ListGroupsRequest{StatesFilter: []string{" stable "}}))
	})
}
