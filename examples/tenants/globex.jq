.events | sort_by(.ts)[] | {
  key: (.actor.id | tostring),
  headers: {action: .type, "catenary-id": .uuid},
  recordTime: (.ts * 1000 | round),
  json: .
}
