-- Fails if a materialized view may come out of a dump with other rows. A dump has only its query, and the session that
-- runs it again lacks the settings on which a row security policy can depend. This reads only catalogs.
do $do$
declare
  one record;
begin
  with recursive reads (view, source) as (
    select oid, oid from pg_class where relkind = 'm' and relispopulated
      and relowner not in (select oid from pg_authid where rolsuper or rolbypassrls)
    union
    select view, refobjid from reads
    join pg_rewrite rule on ev_class = source
    join pg_depend on classid = rule.tableoid and objid = rule.oid and refclassid = 'pg_class'::regclass
  )
  select view::regclass, source::regclass, polname into one from reads
  join pg_class v on v.oid = view
  join pg_class t on t.oid = source and t.relrowsecurity
  join pg_policy on polrelid = source and polcmd in ('r', '*')
  where (t.relforcerowsecurity or not pg_has_role(v.relowner, t.relowner, 'usage')) and exists (
    select from regexp_matches(polqual::text, ':funcid (\d+)', 'g') called (id)
    join pg_proc on pg_proc.oid = id[1]::oid and provolatile <> 'i')
  limit 1;
  if found then
    raise 'the materialized view % of the database % reads %, whose policy % can depend on the session',
      one.view, current_database(), one.source, one.polname
      using hint = format('Run REFRESH MATERIALIZED VIEW %s WITH NO DATA, and refresh it afterward.', one.view);
  end if;
end $do$;
