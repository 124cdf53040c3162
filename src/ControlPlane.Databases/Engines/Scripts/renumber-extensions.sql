-- Releases before 0.7 created extensions in single-user mode, which assigns OIDs below 16384. pg_dump takes such an
-- extension for built-in, and omits it and the rows of its tables. Only the extension's own OID matters to it.
do $do$
declare
  extensions constant oid := 'pg_extension'::regclass;
  database constant oid := (select oid from pg_database where datname = current_database());
  former oid;
  renumbered oid;
begin
  for former in select oid from pg_extension where oid < 16384 and extname <> 'plpgsql' order by oid loop
    renumbered := pg_nextoid(extensions, 'oid', 'pg_extension_oid_index');
    update pg_extension set oid = renumbered where oid = former;
    continue when not found;
    update pg_depend set objid = renumbered where classid = extensions and objid = former;
    update pg_depend set refobjid = renumbered where refclassid = extensions and refobjid = former;
    update pg_shdepend set objid = renumbered where dbid = database and classid = extensions and objid = former;
    update pg_description set objoid = renumbered where classoid = extensions and objoid = former;
  end loop;
end $do$;
