COPY (
  SELECT
    coalesce("user", error('A row has no user')) AS key,
    {'action': action, 'catenary-id': coalesce(id, error('A row has no id'))} AS headers,
    epoch_ms(
      strptime(coalesce(time, error('A row has no time')), ['%Y-%m-%d %H:%M', '%Y-%m-%d %H:%M:%S'])
      AT TIME ZONE 'Europe/Berlin'
    ) AS recordTime,
    {'details': details} AS json
  FROM read_csv('acme.csv', header = true, all_varchar = true)
  WHERE coalesce(id, time, action) IS NOT NULL
  ORDER BY recordTime, id
) TO 'acme.jsonl' (FORMAT json);
