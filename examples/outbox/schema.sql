CREATE TABLE audit_outbox (
  position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  id uuid NOT NULL DEFAULT gen_random_uuid(),
  at timestamptz NOT NULL DEFAULT clock_timestamp(),
  customer text NOT NULL,
  actor text NOT NULL,
  action text NOT NULL,
  details jsonb NOT NULL,
  sent timestamptz,
  -- An event that the stream would refuse must fail its transaction, because it would block all later events.
  CHECK (octet_length(customer || actor || action) < 500 AND octet_length(details::text) < 100000)
);
CREATE INDEX ON audit_outbox (position) WHERE sent IS NULL;
CREATE INDEX ON audit_outbox (sent);
