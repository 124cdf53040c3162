-- Lets app use the extensions in controlplane.extensions, and those that they require. It can write the tables that
-- they declare as user data, and read the others. With *, an import prepares all extensions for loading their rows.
do $do$
declare
  wanted constant text[] := string_to_array(current_setting('controlplane.extensions'), ' ');
  is_import constant bool := wanted = array['*'];
  grants text;
  triggers jsonb;
begin
  with recursive extensions as (
    select oid from pg_extension where is_import or extname = any (wanted)
    union
    select refobjid from pg_depend join extensions on objid = extensions.oid
    where classid = 'pg_extension'::regclass and refclassid = classid
  ), members as (
    select classid, objid from pg_depend
    where refclassid = 'pg_extension'::regclass and deptype = 'e' and refobjid in (table extensions)
  ), schemas as (
    -- By convention, an underscore marks internals. TimescaleDB's tables there name the roles that run its jobs.
    select oid, nspname from pg_namespace where (is_import or not starts_with(nspname, '_'))
      and (oid in (select extnamespace from pg_extension where oid in (table extensions))
        or ('pg_namespace'::regclass, oid) in (table members))
  )
  select string_agg(statement, ';') into grants from (
    select format('grant usage on schema %I to app', nspname) from schemas
    where not has_schema_privilege('app', oid, 'usage')
    union all
    select format('grant usage on foreign data wrapper %I to app', fdwname) from pg_foreign_data_wrapper
    where (tableoid, oid) in (table members) and not has_foreign_data_wrapper_privilege('app', oid, 'usage')
    union all
    select format('grant %s on %s to app', case relkind when 'S' then 'all' else 'select, insert, update, delete' end,
      oid::regclass) from pg_class
    where oid in (select unnest(extconfig) from pg_extension where oid in (table extensions))
      and (is_import or relnamespace in (select oid from schemas)) and not has_table_privilege('app', oid, 'update')
    union all
    -- Where the script has set privileges, they stay.
    select format('grant %s on %s to app', case relkind when 'S' then 'usage' else 'select' end, oid::regclass)
    from pg_class where (tableoid, oid) in (table members) and relkind in ('r', 'p', 'v', 'm', 'S') and relacl is null
      and relnamespace in (select oid from schemas)
  ) missing (statement);
  if grants is null then return; end if;

  select jsonb_object_agg(oid, evtenabled) into triggers from pg_event_trigger;
  update pg_event_trigger set evtenabled = 'D';
  execute grants;
  update pg_event_trigger set evtenabled = value::"char" from jsonb_each_text(triggers) where oid = key::oid;
end $do$;
