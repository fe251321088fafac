COPY (
  SELECT
    "user" AS key,
    {'action': action, 'catenary-id': id} AS headers,
    epoch_ms(strptime(time, ['%Y-%m-%d %H:%M', '%Y-%m-%d %H:%M:%S']) AT TIME ZONE 'Europe/Berlin') AS recordTime,
    {'details': details} AS json
  FROM read_csv('acme.csv', header = true, all_varchar = true)
  WHERE coalesce(id, time, action) IS NOT NULL
  ORDER BY recordTime, id
) TO 'acme.jsonl' (FORMAT json);
