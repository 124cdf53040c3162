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
end $do$;
