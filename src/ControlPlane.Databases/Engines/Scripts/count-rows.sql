-- Prints a statement that gives compare-rows.sql the row counts of the current database. It counts with COPY, because
-- planning a query evaluates the app's index expressions. It defines nothing, which could fire an event trigger.
do $do$
declare
  one record;
  source text;
  statement text;
  counted bigint;
  counts jsonb[] := '{}';
begin
  for one in
    select format('%I.%I', nspname, relname) as name, condition, config.id is not null as is_config,
      -- Any stored column will do, and a short one is fastest.
      (select format('(%I)', attname) from pg_attribute where attrelid = c.oid and attnum > 0 and not attisdropped
        and attgenerated = '' order by attlen < 0, attlen limit 1) as columns
    from pg_class c join pg_namespace n on n.oid = relnamespace
    left join (select unnest(extconfig), unnest(extcondition) from pg_extension) config (id, condition) on id = c.oid
    where relkind = 'r' and relpersistence <> 't' and nspname not in ('pg_catalog', 'information_schema')
      -- An extension's script fills its other tables, and differently in each version.
      and (config.id is not null or relowner in (select oid from pg_authid where not rolsuper) or not exists (
        select from pg_depend where classid = c.tableoid and objid = c.oid and deptype = 'e'))
    union all
    select 'pg_catalog.pg_largeobject_metadata', null, false, '(oid)'
  loop
    source := concat(one.name, ' ', one.columns);
    if one.condition <> '' then source := format('(select from only %s %s)', one.name, one.condition); end if;
    statement := format('copy %s to %L', source, '/dev/null');
    execute statement;
    get diagnostics counted = row_count;
    counts := array_append(counts,
      jsonb_build_object('name', one.name, 'statement', statement, 'expected', counted, 'may_grow', one.is_config));
  end loop;
  perform set_config('controlplane.counts', to_jsonb(counts)::text, false);
end $do$;
-- These counts are from vacuum-views.sql.
select format('set controlplane.views = %L;', coalesce(jsonb_object_agg(oid::regclass::text, reltuples::bigint), '{}'))
from pg_class where relkind = 'm' and relispopulated;
select format('set controlplane.counts = %L;', current_setting('controlplane.counts'));
