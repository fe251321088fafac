package main

// Classic consumer groups and their offsets.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type group struct {
	s    *run
	name string
	node int32
	// topics are those that new members subscribe to.
	topics []string
}

func (s *run) find(kind int8, keys ...string) []kmsg.FindCoordinatorResponseCoordinator {
	request := &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKeys: keys}
	if len(keys) > 0 {
		request.CoordinatorKey = keys[0]
	}
	r := ask(s.any(), request)
	if r.Version < 4 {
		return []kmsg.FindCoordinatorResponseCoordinator{
			{Key: keys[0], NodeID: r.NodeID, Host: r.Host, Port: r.Port, ErrorCode: r.ErrorCode},
		}
	}
	return r.Coordinators
}

func (s *run) showCoordinator(c kmsg.FindCoordinatorResponseCoordinator) string {
	return fmt.Sprintf("%s %s broker=%t", data([]byte(c.Key)), code(c.ErrorCode),
		s.addresses[c.NodeID] == fmt.Sprint(c.Host, ":", c.Port))
}

func (s *run) group() *group { return s.groupNamed(s.name("g")) }

// groupNamed waits until a coordinator serves the group. It doesn't create the group.
func (s *run) groupNamed(name string) *group {
	g := &group{s: s, name: name, topics: []string{s.name("t1")}}
	isTransient := func(number int16) bool { return strings.Contains(code(number), "COORDINATOR") }
	s.unpinned(func() {
		s.await("a coordinator", func() bool {
			found := s.find(0, name)[0]
			if isTransient(found.ErrorCode) {
				return false
			}
			must("FindCoordinator", found.ErrorCode)
			g.node = found.NodeID
			return !isTransient(g.description().ErrorCode)
		})
	})
	return g
}

func (g *group) coordinator() *conn { return g.s.node(g.node) }

// elsewhere returns the group as a client sees it that has the wrong coordinator.
func (g *group) elsewhere() *group { return &group{g.s, g.name, g.s.other(g.node), g.topics} }

func (g *group) description() kmsg.DescribeGroupsResponseGroup {
	return ask(g.coordinator(), &kmsg.DescribeGroupsRequest{Groups: []string{g.name}}).Groups[0]
}

type described = kmsg.DescribeGroupsResponseGroupMember

// state shows the group's state and its members.
func (g *group) state() string {
	d := g.description()
	return fmt.Sprintf("%s %s %s", code(d.ErrorCode), d.State, g.s.members(d.Members))
}

func (s *run) members(members []described) string {
	return set(members, func(m described) string { return s.label(m.MemberID) })
}

// details shows the group's protocol, and which members have metadata and assignments.
func (g *group) details() string {
	d := g.description()
	return fmt.Sprintf(
		"%s type=%q protocol=%q %s",
		d.State,
		d.ProtocolType,
		d.Protocol,
		set(d.Members, func(m described) string {
			return fmt.Sprintf(
				"%s metadata=%t assignment=%q",
				g.s.label(m.MemberID),
				len(m.ProtocolMetadata) > 0,
				m.MemberAssignment,
			)
		}),
	)
}

// label returns the name under which a member id appears in answers.
func (s *run) label(id string) string {
	if index := slices.Index(s.aliases, id); index >= 0 {
		return s.aliases[index+1]
	}
	if id == "" || id == stranger {
		return fmt.Sprintf("%q", id)
	}
	return "another"
}

func (g *group) awaitState(state string, members int) {
	g.s.await(state, func() bool { d := g.description(); return d.State == state && len(d.Members) == members })
}

func (g *group) delete() string {
	return code(ask(g.coordinator(), &kmsg.DeleteGroupsRequest{Groups: []string{g.name}}).Groups[0].ErrorCode)
}

// listGroups shows this scenario's groups on all brokers.
func (s *run) listGroups(request *kmsg.ListGroupsRequest) string {
	var own []string
	for _, node := range s.nodes {
		response := ask(s.node(node), request)
		must("ListGroups", response.ErrorCode)
		for _, g := range response.Groups {
			if strings.HasPrefix(g.Group, s.prefix) {
				own = append(
					own,
					fmt.Sprintf("%s type=%q state=%q kind=%q", g.Group, g.ProtocolType, g.GroupState, g.GroupType),
				)
			}
		}
	}
	return set(own, itself)
}

// stranger is a member id that no coordinator has given out.
const stranger = "stranger"

type member struct {
	g          *group
	label, id  string
	instance   *string
	generation int32
	kind       string
	protocols  []string
	topics     []string
	userData   string
	sessionMs  int32
	// rebalanceMs is how long the group waits for this member to join again.
	rebalanceMs int32
	// own is the connection for requests that wait.
	own    *conn
	joined *kmsg.JoinGroupResponse
}

func (g *group) member(label string) *member {
	return &member{g: g, label: label, generation: -1, kind: "consumer", protocols: []string{"range"}, topics: g.topics,
		sessionMs: 60_000, rebalanceMs: 60_000, own: g.s.dial(g.s.addresses[g.node])}
}

func (g *group) static(label, instance string) *member {
	m := g.member(label)
	m.instance = &instance
	return m
}

// with returns a copy of the member that differs in something.
func (m *member) with(change func(*member)) *member {
	other := *m
	change(&other)
	return &other
}

func (m *member) unknown() *member { return m.with(func(m *member) { m.id = stranger }) }
func (m *member) shifted(delta int32) *member {
	return m.with(func(m *member) { m.generation += delta })
}

func (m *member) sendJoin() {
	request := &kmsg.JoinGroupRequest{Group: m.g.name, MemberID: m.id, InstanceID: m.instance, ProtocolType: m.kind}
	request.SessionTimeoutMillis, request.RebalanceTimeoutMillis = m.sessionMs, m.rebalanceMs
	subscription := kmsg.ConsumerMemberMetadata{Topics: m.topics, UserData: []byte(m.userData)}
	for _, name := range m.protocols {
		request.Protocols = append(
			request.Protocols,
			kmsg.JoinGroupRequestProtocol{Name: name, Metadata: subscription.AppendTo(nil)},
		)
	}
	m.own.send(request)
}

// endJoin waits for the response to JoinGroup.
func (m *member) endJoin() string {
	s, r := m.g.s, m.own.receive().(*kmsg.JoinGroupResponse)
	m.joined = r
	if m.id == "" && r.MemberID != "" && (r.ErrorCode == 0 || code(r.ErrorCode) == "MEMBER_ID_REQUIRED") {
		m.id = r.MemberID
		s.aliases = append(s.aliases, m.id, m.label)
	}
	if r.ErrorCode != 0 {
		return code(r.ErrorCode)
	}
	m.generation = r.Generation
	return fmt.Sprintf(
		"ok generation=%d protocol=%s leader=%s members=%s",
		r.Generation,
		text(r.Protocol),
		s.label(r.LeaderID),
		set(r.Members, func(other kmsg.JoinGroupResponseMember) string { return s.label(other.MemberID) }),
	)
}

func (m *member) joinOnce() string { m.sendJoin(); return m.endJoin() }

// join sends JoinGroup, and repeats it if it is asked to use a member id.
func (m *member) join() string {
	if shown := m.joinOnce(); shown != "MEMBER_ID_REQUIRED" {
		return shown
	}
	return m.joinOnce()
}

// beginJoin starts a rebalance of a group that has other members, and doesn't wait for its end.
func (m *member) beginJoin() {
	count := len(m.g.description().Members)
	if m.id == "" {
		count++
		if m.instance == nil && m.joinOnce() != "MEMBER_ID_REQUIRED" {
			breakOff("a new member got no id")
		}
	}
	m.sendJoin()
	m.g.awaitState("PreparingRebalance", count)
}

func (m *member) syncing(assignees ...*member) *kmsg.SyncGroupRequest {
	request := &kmsg.SyncGroupRequest{Group: m.g.name, Generation: m.generation, MemberID: m.id, InstanceID: m.instance}
	request.ProtocolType, request.Protocol = &m.kind, &m.protocols[0]
	if m.joined != nil {
		request.ProtocolType, request.Protocol = m.joined.ProtocolType, m.joined.Protocol
	}
	for _, other := range assignees {
		request.GroupAssignment = append(request.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: other.id, MemberAssignment: []byte("for " + other.label)})
	}
	return request
}

func (m *member) endSync() string {
	r := m.own.receive().(*kmsg.SyncGroupResponse)
	return fmt.Sprintf("%s assignment=%q", code(r.ErrorCode), r.MemberAssignment)
}

func (m *member) syncWith(request *kmsg.SyncGroupRequest) string {
	m.own.send(request)
	return m.endSync()
}
func (m *member) sync(assignees ...*member) string { return m.syncWith(m.syncing(assignees...)) }

func (m *member) heartbeat() string {
	request := &kmsg.HeartbeatRequest{Group: m.g.name, Generation: m.generation, MemberID: m.id, InstanceID: m.instance}
	return code(ask(m.g.coordinator(), request).ErrorCode)
}

func (g *group) leave(members ...*member) string {
	request := &kmsg.LeaveGroupRequest{Group: g.name}
	for _, m := range members {
		request.MemberID = m.id
		request.Members = append(request.Members, kmsg.LeaveGroupRequestMember{MemberID: m.id, InstanceID: m.instance})
	}
	r := ask(g.coordinator(), request)
	return code(
		r.ErrorCode,
	) + " " + list(
		r.Members,
		func(m kmsg.LeaveGroupResponseMember) string { return code(m.ErrorCode) },
	)
}

// gather lets the members join one after the other. The first is the leader, and hasn't sent the last assignment yet.
func (g *group) gather(members ...*member) {
	g.s.unpinned(func() {
		members[0].join()
		must("JoinGroup", members[0].joined.ErrorCode)
		for count := 2; count <= len(members); count++ {
			members[0].sync(members[:count-1]...)
			members[count-1].beginJoin()
			for _, m := range members[:count-1] {
				m.sendJoin()
			}
			for _, m := range slices.Backward(members[:count]) {
				m.endJoin()
				must("JoinGroup", m.joined.ErrorCode)
			}
		}
	})
}

// form makes a stable group of these members. Its generation is their number.
func (g *group) form(members ...*member) {
	g.gather(members...)
	g.s.unpinned(func() {
		members[0].sync(members...)
		for _, m := range members[1:] {
			m.sync()
		}
		g.awaitState("Stable", len(members))
	})
}

// single returns a stable group with the member A.
func (s *run) single() (*group, *member) {
	g := s.group()
	a := g.member("A")
	g.form(a)
	return g, a
}

// pair returns a stable group with the leader A and the member B.
func (s *run) pair() (*group, *member, *member) {
	g := s.group()
	a, b := g.member("A"), g.member("B")
	g.form(a, b)
	return g, a, b
}

// staticPair is like pair, with the instance ids one and two.
func (s *run) staticPair() (*group, *member, *member) {
	g := s.group()
	a, b := g.static("A", "one"), g.static("B", "two")
	g.form(a, b)
	return g, a, b
}

// outsider commits without being a member, as a consumer that assigns its own partitions does.
func (g *group) outsider() *member { return &member{g: g, generation: -1} }

func mark(partition int32, offset int64) kmsg.OffsetCommitRequestTopicPartition {
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset, p.Metadata = partition, offset, ptr("")
	return p
}

func noted(offset int64, metadata *string) kmsg.OffsetCommitRequestTopicPartition {
	p := mark(0, offset)
	p.Metadata = metadata
	return p
}

func (m *member) committing(t *topic, marks ...kmsg.OffsetCommitRequestTopicPartition) *kmsg.OffsetCommitRequest {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.Generation, request.MemberID, request.InstanceID = m.g.name, m.generation, m.id, m.instance
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: t.name, TopicID: t.id, Partitions: marks}}
	return request
}

func (g *group) commitWith(request *kmsg.OffsetCommitRequest) string {
	var shown []string
	for _, t := range ask(g.coordinator(), request).Topics {
		for _, p := range t.Partitions {
			shown = append(shown, fmt.Sprintf("%s/%d %s", t.Topic, p.Partition, code(p.ErrorCode)))
		}
	}
	return set(shown, itself)
}

func (m *member) commit(t *topic, marks ...kmsg.OffsetCommitRequestTopicPartition) string {
	return m.g.commitWith(m.committing(t, marks...))
}

// store commits offsets that a scenario needs before it can start.
func (g *group) store(t *topic, marks ...kmsg.OffsetCommitRequestTopicPartition) *group {
	g.s.unpinned(func() {
		for _, p := range ask(g.coordinator(), g.outsider().committing(t, marks...)).Topics[0].Partitions {
			must("OffsetCommit", p.ErrorCode)
		}
	})
	return g
}

// asking builds an OffsetFetch request for any version. Without a topic, it asks for all offsets.
func (g *group) asking(t *topic, partitions ...int32) *kmsg.OffsetFetchRequest {
	request := &kmsg.OffsetFetchRequest{
		Group:  g.name,
		Groups: []kmsg.OffsetFetchRequestGroup{{Group: g.name, MemberEpoch: -1}},
	}
	if t != nil {
		request.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: t.name, Partitions: partitions}}
		request.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{
			{Topic: t.name, TopicID: t.id, Partitions: partitions},
		}
	}
	return request
}

func (g *group) offsets(t *topic, partitions ...int32) string {
	return g.offsetsWith(g.asking(t, partitions...))
}

func (g *group) offsetsWith(request *kmsg.OffsetFetchRequest) string {
	r := ask(g.coordinator(), request)
	if r.Version < 8 {
		only := kmsg.OffsetFetchResponseGroup{ErrorCode: r.ErrorCode}
		for _, t := range r.Topics {
			converted := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				converted.Partitions = append(converted.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition(p))
			}
			only.Topics = append(only.Topics, converted)
		}
		r.Groups = append(r.Groups, only)
	}
	return strings.Join(each(r.Groups, func(found kmsg.OffsetFetchResponseGroup) string {
		var shown []string
		for _, t := range found.Topics {
			for _, p := range t.Partitions {
				shown = append(
					shown,
					fmt.Sprintf(
						"%s/%d %s offset=%d %s",
						t.Topic,
						p.Partition,
						code(p.ErrorCode),
						p.Offset,
						text(p.Metadata),
					),
				)
			}
		}
		return code(found.ErrorCode) + " " + set(shown, itself)
	}), "; ")
}

// numbers shows only the committed offsets of a topic's partitions.
func (g *group) numbers(t *topic, partitions ...int32) (shown string) {
	g.s.unpinned(func() {
		found := ask(g.coordinator(), g.asking(t, partitions...)).Groups[0]
		must("OffsetFetch", found.ErrorCode)
		shown = "committed " + set(
			found.Topics[0].Partitions,
			func(p kmsg.OffsetFetchResponseGroupTopicPartition) string {
				return fmt.Sprint(p.Partition, ":", p.Offset)
			},
		)
	})
	return shown
}

func (g *group) deleteOffsets(t *topic, partitions ...int32) string {
	wanted := kmsg.OffsetDeleteRequestTopic{Topic: t.name}
	for _, partition := range partitions {
		wanted.Partitions = append(wanted.Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: partition})
	}
	r := ask(g.coordinator(), &kmsg.OffsetDeleteRequest{Group: g.name, Topics: []kmsg.OffsetDeleteRequestTopic{wanted}})
	var shown []string
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			shown = append(shown, fmt.Sprintf("%s/%d %s", t.Topic, p.Partition, code(p.ErrorCode)))
		}
	}
	return code(r.ErrorCode) + " " + set(shown, itself)
}
