-- Fails unless each table has the rows that count-rows.sql has counted. A new version of an extension can bring more.
do $do$
declare
  one record;
  counted bigint;
begin
  for one in
    select * from jsonb_to_recordset(current_setting('controlplane.counts')::jsonb)
      as counts (name text, statement text, expected bigint, may_grow bool)
  loop
    counted := 0;
    if to_regclass(one.name) is not null then
      execute one.statement;
      get diagnostics counted = row_count;
    end if;
    if counted < one.expected or counted > one.expected and not one.may_grow then
      raise 'the table % of the database % has % rows, but its copy has %',
        one.name, current_database(), one.expected, counted
        using hint = 'pg_dump omits a table that was added to an extension; see ALTER EXTENSION ... DROP TABLE.';
    end if;
  end loop;
  -- A copy of a materialized view is refreshed, which adds what is new, and loses rows that only the view had.
  for one in
    select key as name, value::bigint as expected, coalesce(reltuples::bigint, 0) as copied
    from jsonb_each_text(current_setting('controlplane.views')::jsonb) left join pg_class on oid = to_regclass(key)
  loop
    if one.copied < one.expected then
      raise 'the materialized view % of the database % has % rows, but its refreshed copy has %',
        one.name, current_database(), one.expected, one.copied
        using hint = format('Copy the rows that you need to a table, and run REFRESH MATERIALIZED VIEW %s, '
          || 'if need be WITH NO DATA.', one.name);
    end if;
  end loop;
end $do$;
