WITH wal AS (
    SELECT CASE WHEN pg_is_in_recovery() THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
        ELSE pg_current_wal_flush_lsn() END AS flushed
), entries AS (
    SELECT * FROM pg_file_settings
), files AS (
    SELECT DISTINCT ON (name) * FROM entries ORDER BY name, seqno DESC
), settings AS (
    -- What is set for the agent's own role or database does not hold for the clients.
    SELECT name, context, source, CASE WHEN source NOT IN ('user', 'database', 'database user') THEN own.setting
        WHEN vartype IN ('bool', 'enum') AND files.setting ~* '^(of|f|n|0)' THEN 'off'
        WHEN vartype IN ('bool', 'enum') AND files.setting ~* '^(t|y|1)' THEN 'on'
        ELSE coalesce(lower(files.setting), boot_val) END AS setting
    FROM pg_settings own LEFT JOIN files USING (name)
)
SELECT jsonb_build_object(
    'is_replica', pg_is_in_recovery(),
    'flushed', flushed - '0/0',
    'replayed', coalesce(pg_last_wal_replay_lsn() - '0/0', 0),
    'lag', (SELECT greatest(latest_end_lsn - pg_last_wal_replay_lsn(), 0) FROM pg_stat_wal_receiver
        WHERE status = 'streaming' AND latest_end_lsn IS NOT NULL AND sender_host IS NOT NULL),
    'is_paused', CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END,
    'has_conflict', EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
        AND (wait_event LIKE 'RecoveryConflict%' OR wait_event_type IN ('Lock', 'BufferPin'))),
    'awaits_wal', EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
        AND wait_event IN ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream')),
    'has_archive', EXISTS (SELECT FROM files WHERE name = 'restore_command' AND setting <> ''),
    'standby_names', current_setting('synchronous_standby_names'),
    'settings', (SELECT jsonb_object_agg(name, setting) FROM settings WHERE name LIKE 'max%' OR name IN (
        'archive_mode', 'config_file', 'data_checksums', 'fsync', 'full_page_writes', 'hba_file', 'promote_trigger_file',
        'recovery_min_apply_delay', 'server_version_num', 'synchronous_commit', 'wal_keep_size', 'wal_log_hints',
        'default_transaction_read_only', 'wal_level', 'wal_receiver_status_interval')),
    'inherited', ARRAY(SELECT name FROM settings WHERE name LIKE 'max%' AND source = 'command line'),
    'configured', ARRAY(SELECT jsonb_build_array(name, setting) FROM entries
        WHERE name IS NOT NULL AND sourcefile NOT LIKE '%/postgresql.auto.conf'
            AND sourcefile NOT LIKE '%/slot-sync.conf' AND name NOT IN ('primary_conninfo', 'primary_slot_name')
        ORDER BY seqno),
    'senders', ARRAY(SELECT jsonb_build_object('name', application_name, 'slot', slot_name, 'flushed', flush_lsn - '0/0',
            'acknowledges', state = 'streaming' AND sync_priority > 0)
        FROM pg_stat_replication LEFT JOIN pg_replication_slots ON active_pid = pid
        WHERE state IN ('catchup', 'streaming')),
    'slots', ARRAY(SELECT jsonb_build_object('name', slot_name, 'is_logical', slot_type = 'logical', 'is_active', active,
            'asks_for_failover', to_jsonb(slot) @> '{"failover": true}', 'is_synced', to_jsonb(slot) @> '{"synced": true}',
            'has_xmin', coalesce(xmin, catalog_xmin) IS NOT NULL,
            'retained', CASE WHEN wal_status <> 'lost' THEN greatest(flushed - restart_lsn, 0) END)
        FROM pg_replication_slots slot WHERE NOT temporary),
    'waiting_commit', (SELECT min(query_start)::text FROM pg_stat_activity WHERE wait_event = 'SyncRep'),
    'asynchronous', ARRAY(SELECT coalesce(datname, nullif(setrole, 0)::regrole::name, 'all roles')
        FROM pg_db_role_setting LEFT JOIN pg_database ON oid = setdatabase, unnest(setconfig) entry
        WHERE entry ~* '^synchronous_commit=(?!on|true|yes|1|remote_apply)'),
    'overridden', ARRAY(SELECT name FROM files
        WHERE name ~ '^recovery_target(_(lsn|name|time|timeline|xid))?$' AND setting NOT IN ('', 'latest')
            OR name = 'recovery_min_apply_delay' AND setting ~ '[1-9]'
            OR name = 'promote_trigger_file' AND setting <> ''
            OR name = 'hot_standby' AND setting ~* '^(of|f|n|0)'
            OR name IN ('primary_conninfo', 'primary_slot_name') AND sourcefile LIKE '%/postgresql.auto.conf'),
    -- A change that waits for a restart is also listed as an error.
    'errors', ARRAY(SELECT concat(sourcefile, ':', sourceline) FROM files LEFT JOIN settings USING (name)
        WHERE error IS NOT NULL AND context IS DISTINCT FROM 'postmaster'
        UNION ALL SELECT 'pg_hba.conf:' || line_number FROM pg_hba_file_rules WHERE error IS NOT NULL)
) FROM wal
