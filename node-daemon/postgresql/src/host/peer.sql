WITH files AS (
    SELECT name FROM pg_ls_dir('pg_wal', true, false) name
), latest AS (
    SELECT CASE WHEN pg_is_in_recovery()
        THEN (SELECT coalesce(max(left(name, 8) COLLATE "C"), '00000001') FROM files WHERE name ~ '^[0-9A-F]{8}[.]history$')
        ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END AS timeline
)
SELECT jsonb_build_object(
    'is_replica', pg_is_in_recovery(),
    'latest_timeline', ('x' || timeline)::bit(32)::bigint,
    'history', coalesce(encode(pg_read_binary_file('pg_wal/' || timeline || '.history', 0, 1048576, true), 'escape'), ''),
    'checkpoint_timeline', (SELECT timeline_id FROM pg_control_checkpoint()),
    'oldest_segment', (SELECT min(substr(name, 9) COLLATE "C") FROM files WHERE name ~ '^[0-9A-F]{24}$'),
    'received', pg_last_wal_receive_lsn() - '0/0',
    'started', split_part(encode(pg_read_binary_file('postmaster.pid'), 'escape'), E'\n', 3),
    'slots', ARRAY(SELECT slot_name FROM pg_replication_slots),
    'has_failover_slots', EXISTS (SELECT FROM pg_replication_slots slot WHERE to_jsonb(slot) @> '{"failover": true}'),
    'limits', (SELECT jsonb_object_agg(name, setting::bigint) FROM pg_settings
        WHERE name LIKE 'max%' AND context = 'postmaster' AND vartype = 'integer' AND source <> 'command line'),
    'needed', (SELECT min(restart_lsn) - '0/0' FROM pg_replication_slots WHERE starts_with(slot_name, 'understudy_')),
    'tablespaces', ARRAY(SELECT path FROM pg_tablespace, pg_tablespace_location(oid) path WHERE path LIKE '/%')
) FROM latest
