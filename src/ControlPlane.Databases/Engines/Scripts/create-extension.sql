-- Creates the extension controlplane.extension in the current database. Its script runs as the superuser, and can
-- resolve a name to what the app has defined. So this transaction renames all of that, disables the event triggers,
-- and restores both before it commits. No other session sees a change.
do $do$
declare
  wanted constant text := current_setting('controlplane.extension');
  catalogs constant text[][] := array[
    ['pg_proc', 'proname', 'proowner', 'true'],
    ['pg_operator', 'oprname', 'oprowner', 'true'],
    ['pg_type', 'typname', 'typowner', 'typrelid = 0'],
    ['pg_class', 'relname', 'relowner', $q$relkind in ('r', 'p', 'v', 'm', 'f') and relpersistence <> 't'$q$]];
  rename constant text := 'update %I set %I = %s from jsonb_each_text($1) where oid = key::oid';
  catalog text[];
  names jsonb;
  hidden jsonb := '{}';
  triggers jsonb;
  own_id xid8;
  deadline timestamptz;
begin
  if exists (select from pg_extension where extname = wanted) then return; end if;
  set local lock_timeout = '30s';
  lock pg_proc, pg_operator, pg_type, pg_class in share row exclusive mode;

  -- A transaction releases its locks on catalogs early, so an older one could still commit a function.
  own_id := pg_current_xact_id();
  deadline := clock_timestamp() + interval '30s';
  while (select pg_snapshot_xmin(pg_current_snapshot()) < own_id) loop
    if clock_timestamp() > deadline then
      raise 'cannot create the extension % while an older transaction is open; end that, and try again', wanted;
    end if;
    perform pg_sleep(0.05);
  end loop;

  foreach catalog slice 1 in array catalogs loop
    execute format('select jsonb_object_agg(oid, %I) from %I where %s and %I in '
      || '(select oid from pg_authid where not rolsuper)', catalog[2], catalog[1], catalog[4], catalog[3]) into names;
    execute format(rename, catalog[1], catalog[2], $q$'controlplane_hidden_' || key$q$) using names;
    hidden := hidden || case when names is null then '{}' else jsonb_build_object(catalog[1], names) end;
  end loop;
  select jsonb_object_agg(oid, evtenabled) into triggers from pg_event_trigger;
  update pg_event_trigger set evtenabled = 'D';

  -- With CASCADE, an extension that requires another schema ignores this one.
  execute format('create extension %I schema public cascade', wanted);

  -- The script may have changed it.
  set search_path = pg_catalog;
  update pg_event_trigger set evtenabled = value::"char" from jsonb_each_text(triggers) where oid = key::oid;
  foreach catalog slice 1 in array catalogs loop
    execute format(rename, catalog[1], catalog[2], 'value') using hidden->catalog[1];
  end loop;
end $do$;
