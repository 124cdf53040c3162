using System.Text;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>
/// One import, or the return from one. Loading and switching are separate commands, because the first cannot tell a
/// killed client from the end of the file. The replaced data stays in the volume (ADR 200).
/// </summary>
internal sealed class DatabaseImport(DatabaseSession database, CancellationToken stop)
{
    private const string Unchanged = "the data is unchanged";

    private readonly string _id = DatabaseSession.NewId();

    private bool IsRedis => database.Engine == DatabaseEngine.Redis;

    public async Task RunAsync(DatabaseDump dump)
    {
        await database.RequireCurrentScriptsAsync(stop);
        try
        {
            if (IsRedis) await RunAsync("load", dump.Content, $"{dump.Content.Length / 1024}");
            else await LoadPostgresAsync(dump);
        }
        catch (UserException)
        {
            // The first error is the one to report. If this fails too, the pod deletes the leftovers later.
            await RunAsync("abort", Stream.Null).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }

        await SwitchAsync("import", $"Imported {ByteSize.Format(dump.Content.Length)} into {database.Engine.Name}");
    }

    public async Task UndoAsync()
    {
        await database.WaitAsync(null, stop);
        await SwitchAsync("undo", $"Returned {database.Engine.Name} to its previous data");
    }

    public async Task DiscardAsync()
    {
        await database.WaitAsync(null, stop);
        await RunAsync("discard", Stream.Null);
    }

    private async Task LoadPostgresAsync(DatabaseDump dump)
    {
        var isArchive = dump.Format != "sql";
        var plan = isArchive ? await PlanOfArchiveAsync(dump) : DumpPlan.Of(dump.Content, false, dump.IsGenerated());
        var extensions = string.Join(' ', plan.Extensions);
        await RunAsync("prepare", StreamOf(plan.Before()), plan.Locale, plan.CharacterType, extensions);
        if (isArchive) await LoadAsync(dump.Content);
        else await StreamPipe.RunAsync(script => plan.CopyAsync(dump.Content, script, stop), LoadAsync);
        await RunAsync("adjust", StreamOf(plan.After($"app_import_{_id}")));
        database.App.Terminal.Error.WriteLines(plan.Notes().Select(note => $"warning: {note}"));

        Task LoadAsync(Stream input) => database.RunAsync("load", [_id, dump.Format], input, Stream.Null,
            $"{Unchanged}. If the dump needs a superuser, set databases.postgres.superuser for the import", stop);

        static MemoryStream StreamOf(string sql) => new(Encoding.Latin1.GetBytes(sql));
    }

    private async Task<DumpPlan> PlanOfArchiveAsync(DatabaseDump dump)
    {
        // A stream of its own, because the command exits early, and its sender may then still be reading.
        await using var archive = File.OpenRead(dump.Content.Name);
        using var schema = new MemoryStream();
        var advice = $"{Unchanged}. If a newer pg_dump wrote the file, convert it with its `pg_restore -f dump.sql`";
        await database.RunAsync("schema", [], archive, schema, advice, stop);
        await using var again = File.OpenRead(dump.Content.Name);
        await RunAsync("contents", again);
        schema.Position = 0;
        return DumpPlan.Of(schema, isArchive: true, isGenerated: true);
    }

    private async Task SwitchAsync(string direction, string result)
    {
        await database.RunAsync("commit", [_id, direction], Stream.Null, Stream.Null, "check the data", stop);
        if (IsRedis)
        {
            await database.ReplacePodAsync(stop);
            await RunAsync("verify", Stream.Null);
        }

        database.App.Terminal.Out.WriteLine(result);
        database.App.Terminal.Out.WriteLine($"The volume keeps the replaced data for {PreviousClaim.RetentionDays} "
            + $"days. To return to it, run: {database.UndoCommandOf("import")}");
    }

    private Task RunAsync(string step, Stream input, params string[] arguments) =>
        database.RunAsync(step, [_id, .. arguments], input, Stream.Null, Unchanged, stop);
}
