using System.Text;
using ControlPlane.Cli.Apps.Operations;

namespace ControlPlane.Tests.Apps;

public sealed class DumpPlanTests
{
    private const string Owner = "ALTER TABLE public.t OWNER TO u7;";

    [Theory]
    [InlineData($"COPY public.t (a) FROM stdin;\n\\N\nit's;\n{Owner}\n\\\\.\n\\.\n")]
    [InlineData($"CREATE FUNCTION f() AS $_$ $$;\n{Owner}\n$1 $$_$;")]
    [InlineData($"INSERT INTO a$b$ VALUES ('é\\', 'it''s;\n{Owner}', E'\\';\n{Owner}');")]
    [InlineData($"/* a /* b */ ;\n{Owner} */ -- it's\n\\restrict key\n")]
    public async Task Only_statements_are_removed_and_never_data(string kept)
    {
        using var script = new MemoryStream(Encoding.UTF8.GetBytes($"{Owner}{kept}{Owner}"));
        using var copy = new MemoryStream();
        await DumpPlan.Of(script, false, true).CopyAsync(script, copy, TestContext.Current.CancellationToken);
        Assert.Equal(kept, Encoding.UTF8.GetString(copy.ToArray()));
    }

    [Fact]
    public void Settings_and_grants_move_to_the_new_database_and_owner()
    {
        var plan = PlanOf($"""
            {Owner}
            CREATE EXTENSION IF NOT EXISTS "uuid-ossp" WITH SCHEMA heroku_ext;
            ALTER ROLE u7 IN DATABASE "my db" SET search_path TO 'a';
            GRANT CONNECT ON DATABASE "my db" TO "o'neil";
            """);
        Assert.Matches("(?s)'create role \"o''neil\"'.*schema \"heroku_ext\" auth.*\"uuid-ossp\"", plan.Before());
        Assert.Matches("(?s)ROLE app IN DATABASE next SET.*ON DATABASE next TO", plan.After("next"));
    }

    [Theory]
    [InlineData("LOCALE = 'C.UTF-8'", "")]
    [InlineData("LC_COLLATE = 'C' LC_CTYPE = 'C.utf8'", "")]
    [InlineData("LOCALE_PROVIDER = builtin LOCALE = 'en_US.UTF-8' BUILTIN_LOCALE = 'C.UTF-8'", "")]
    [InlineData("LOCALE = 'C'", "C")]
    [InlineData("LOCALE_PROVIDER = libc LOCALE = 'en_US.UTF-8'", "en_US.UTF-8")]
    public void An_order_by_code_point_no_longer_needs_the_C_library(string options, string locale)
    {
        using var script = new MemoryStream(Encoding.UTF8.GetBytes($"CREATE DATABASE a WITH {options};"));
        Assert.Equal(locale, DumpPlan.Of(script, isArchive: true, isGenerated: true).Locale);
    }

    [Fact]
    public void The_superuser_creates_only_those_extensions_of_a_handwritten_script_that_need_nothing_from_it()
    {
        using var script = new MemoryStream("create extension postgis; create extension citext schema a;"u8.ToArray());
        var plan = DumpPlan.Of(script, isArchive: false, isGenerated: false);
        Assert.Equal("create extension if not exists postgis schema \"public\" cascade;\n", plan.Before());
        Assert.Equal(["citext"], plan.Extensions);
    }

    [Fact]
    public void A_script_that_leaves_its_database_is_rejected_wherever_it_does() =>
        Assert.Throws<UserException>(() => PlanOf($"{new string(' ', 9000)}select 1;\n\\connect app\n"));

    [Fact]
    public void Any_bytes_split_into_statements_that_do_not_overlap()
    {
        var random = new Random(1);
        for (var round = 0; round < 2000; round++)
        {
            var text = random.GetString("';\"$\\-/*E.\n \0ÿ", random.Next(40));
            var end = 0L;
            foreach (var statement in new SqlScanner(new MemoryStream(Encoding.Latin1.GetBytes(text))).Statements())
            {
                Assert.InRange(statement.Start, end, statement.End - 1);
                Assert.Equal(text[(int)statement.Start..(int)statement.End], statement.Text);
                end = statement.End;
            }
        }
    }

    private static DumpPlan PlanOf(string script) =>
        DumpPlan.Of(new MemoryStream(Encoding.UTF8.GetBytes(script)), isArchive: false, isGenerated: true);
}
