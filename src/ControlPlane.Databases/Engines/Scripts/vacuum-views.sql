-- Puts the exact row count of each materialized view into reltuples. COPY cannot read such a view, and planning a query
-- evaluates the app's index expressions. VACUUM runs as the view's owner.
select format('vacuum (disable_page_skipping) %s', oid::regclass) from pg_class
where relkind = 'm' and relispopulated \gexec
