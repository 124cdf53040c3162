-- Compares how this image sorts with how the indexes of the current database were sorted (ADR 174). The record is the
-- comment of pg_catalog, which follows the indexes through the WAL, backups and copies, but is in no dump.
-- With controlplane.reindex, it rebuilds the indexes whose order has changed or is unknown, in the same transaction.
-- Without, it fails for a changed order, and takes an unknown one to be that of this image.
do $do$
declare
  default_collation constant oid := 100;
  reindexes constant bool := current_setting('controlplane.reindex')::bool;
  has_version constant bool := current_setting('server_version_num')::int >= 150000;
  own constant jsonb := (select to_jsonb(d) from pg_database d where datname = current_database());
  recorded constant jsonb :=
    coalesce(substring(obj_description('pg_catalog'::regnamespace, 'pg_namespace') from '\{.*'), '{}');
  -- A change of this sample would change every fingerprint.
  sample constant text[] := array['a b', 'ab', 'a-b', 'a_c', 'aB', 'Ab', 'a1', 'a10', 'a2', '1-1', '11', 'ch', 'cz']
    || array(select chr(n) from generate_series(1, 131071) n where n < 128
      or getdatabaseencoding() = 'UTF8' and (n < 1280 or n % 97 = 0) and n not between 55296 and 57343);
  actual jsonb := '{}';
  stale oid[] := '{}';
  used record;
  fingerprint text;
  target regclass;
begin
  for used in
    select * from (
      select default_collation as id, coalesce(own->>'datlocprovider', 'c') as provider, own->>'datcollate' as locale
      union all
      select oid, collprovider::text, coalesce(collcollate::text, collname::text) from pg_collation
      where oid in (select refobjid from pg_depend where refclassid = 'pg_collation'::regclass)
    ) collations where provider = 'i' or provider = 'c' and locale not in ('C', 'POSIX')
  loop
    execute format('select md5(string_agg(s, %L order by s collate %s, s collate "C")) from unnest($1) s',
      ',', used.id::regcollation) into fingerprint using sample;
    if used.id <> default_collation then
      fingerprint := concat(fingerprint, '/', pg_collation_actual_version(used.id));
    elsif has_version then
      fingerprint := concat(fingerprint, '/', pg_database_collation_actual_version((own->>'oid')::oid));
    end if;
    actual := actual || jsonb_build_object(used.id, fingerprint);
    -- No rebuild moves rows between partitions.
    if recorded->>used.id::text <> fingerprint and (not reindexes
      or exists (select from pg_partitioned_table where partstrat = 'r' and used.id = any (partcollation))) then
      raise 'this image sorts % differently than the data of the database %', used.locale, current_database()
        using hint = 'Return to the previous image, and see "Change the image" in docs/guides/databases.md.';
    end if;
    if reindexes and recorded->>used.id::text is distinct from fingerprint then
      stale := stale || used.id;
    end if;
  end loop;

  -- Types such as jsonb compare text without naming a collation. REINDEX runs expressions as the table's owner.
  for target in
    select indexrelid from pg_index join pg_class c on c.oid = indexrelid
    where stale <> '{}' and indexrelid >= 16384 and indisvalid and relkind = 'i' and relpersistence <> 't'
      and (indcollation::oid[] && stale or indexprs is not null or indpred is not null
        or exists (select from pg_attribute where attrelid = indexrelid and attlen < 0 and attcollation = 0))
  loop
    raise warning 'rebuilding the index % for the sort order of this image', target;
    execute format('reindex index %s', target);
  end loop;
  for used in select oid from pg_collation where oid = any (stale) and collversion <> pg_collation_actual_version(oid)
  loop
    execute format('alter collation %s refresh version', used.oid::regcollation);
  end loop;
  if has_version and default_collation = any (stale) then
    update pg_database set datcollversion = pg_database_collation_actual_version(oid)
    where datname = current_database();
  end if;

  if actual <> recorded and not pg_is_in_recovery() then
    -- A primary without a standby must not wait here.
    set local synchronous_commit = local;
    -- Unlike COMMENT, this fires no event trigger.
    update pg_description set description = 'system catalog schema; sort orders: ' || actual::text
    where classoid = 'pg_namespace'::regclass and objoid = 'pg_catalog'::regnamespace;
  end if;
end $do$;
