using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Cli.Runtime;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary>Prints a plug-in's details and rights.</summary>
internal static class PluginDescription
{
    private static readonly string[] KindLists = ["Defines", "Reconciles", "Owns", "Watches", "Defaults", "Validates"];

    /// <param name="state">Null if no leader has started the current revision yet.</param>
    /// <param name="keptChildren">See <see cref="KeptChildren"/>.</param>
    public static void Print(
        TerminalWriter output, PluginArchive archive, PluginState? state, List<string> keptChildren, DateTimeOffset now)
    {
        var current = archive.Current;
        Field("Name", archive.Name);
        Field("State", state is null ? "Starting" : $"{state.State} for {Durations.Age(now - state.Since)}");
        if (state is not null)
        {
            if (state.FailingSince is { } since) Field("Failing since", Timestamps.Format(since));
            Field("Runs as", state.User);
            Field("Starts", $"{state.Starts}");
            Field("Objects", $"{state.Objects}");
            Field("Errors", $"{state.Errors}");
            Field("Last error", state.LastError);
            Field("Set aside", [.. state.SetAside]);
        }

        var limit = ByteSize.Format(current.HeapLimitBytes);
        var used = state is { HeapBytes: > 0 } ? $"{ByteSize.Format(state.HeapBytes)} of" : "up to";
        Field("Heap", $"{used} {limit}");
        Field("Caches", [.. state?.Caches ?? []]);
        Field("Kept children", PluginObjects.Abridge(keptChildren));
        foreach (var list in KindLists)
        {
            Field(list, string.Join(", ", current.Declaration?.NamesIn(list.ToLowerInvariant()) ?? []));
        }

        // Only the names, because values may be credentials.
        Field("Environment", string.Join(", ", current.VariableNames));
        output.WriteLine();
        if (current.Declaration is { } declaration)
        {
            PrintRights(output, archive.Name, declaration, current.NamespaceRights);
            output.WriteLine();
        }

        new TablePrinter(output).Print(
        [
            ["REVISION", "BUILD", "ADDED"],
            .. archive.Revisions.Select(revision => (string[])
            [
                revision.Number == current.Number ? $"{revision.Number} (current)" : $"{revision.Number}",
                revision.Version,
                revision.CanRun ? revision.Added : "too old to run",
            ]),
        ]);

        void Field(string name, params string[] values)
        {
            const int Width = 16;
            var heading = $"{name}:";
            foreach (var value in values.Where(value => value.Length > 0))
            {
                output.WriteLine($"{heading,-Width}{PrintableText.Quote(value, Width)}");
                heading = "";
            }
        }
    }

    /// <summary>Has the fields of <c>plugin list</c>, and the details.</summary>
    public static JsonObject ToJson(PluginArchive archive, PluginState? state, List<string> keptChildren)
    {
        var current = archive.Current;
        var rights = current.Declaration?.RulesFor(archive.Name).Select(ToJson);
        var revisions = archive.Revisions.Select(revision => new JsonObject
        {
            ["number"] = revision.Number,
            ["build"] = revision.Version,
            ["added"] = revision.Declaration is null ? null : revision.Added,
        });
        var document = new JsonObject
        {
            ["name"] = archive.Name,
            ["revision"] = current.Number,
            ["state"] = state?.State ?? "Starting",
            ["since"] = state is null ? null : Timestamps.Format(state.Since),
            ["failingSince"] = state?.FailingSince is { } since ? Timestamps.Format(since) : null,
            ["user"] = state?.User,
            ["starts"] = state?.Starts,
            ["objects"] = state?.Objects,
            ["errors"] = state?.Errors,
            ["lastError"] = state?.LastError,
            ["setAside"] = JsonOutput.ArrayOf(state?.SetAside ?? []),
            ["heapBytes"] = state?.HeapBytes,
            ["heapLimitBytes"] = current.HeapLimitBytes,
            ["caches"] = JsonOutput.ArrayOf(state?.Caches ?? []),
            ["keptChildren"] = JsonOutput.ArrayOf(keptChildren),
            ["environment"] = JsonOutput.ArrayOf(current.VariableNames),
            ["rights"] = rights is null ? null : new JsonArray([.. rights]),
            ["revisions"] = new JsonArray([.. revisions]),
            ["namespaces"] = JsonOutput.ArrayOf(current.NamespaceRights.Namespaces),
            ["namespaceRights"] = new JsonArray([.. current.NamespaceRights.Rules.Select(ToJson)]),
        };
        foreach (var list in KindLists.Select(name => name.ToLowerInvariant()))
        {
            document[list] = JsonOutput.ArrayOf(current.Declaration?.NamesIn(list) ?? []);
        }

        return document;
    }

    public static void PrintRights(
        TerminalWriter output, string plugin, PluginDeclaration declaration, NamespaceRights rights)
    {
        var account = PluginGrants.KeyOf(ServiceAccount.Resource, plugin);
        output.WriteLine($"Rights of its ServiceAccount {account.Namespace}/{account.Name}, in all namespaces:");
        PrintRules(output, declaration.RulesFor(plugin));
        if (!rights.IsEmpty)
        {
            output.WriteLine($"For its databases and restores, only in {string.Join(", ", rights.Namespaces)}:");
            PrintRules(output, rights.Rules);
        }

        foreach (var role in PluginDeclaration.WriterRoles)
        {
            if (declaration.WritableBy(role) is not [_, ..] kinds) continue;
            output.WriteLine($"The role {role} may write {string.Join(", ", kinds)}, and so make it use these rights.");
        }

        if (declaration.NamesIn("validates").ToList() is [_, ..] admitted)
        {
            output.WriteLine(
                $"It admits {string.Join(", ", admitted)}. While it is down, they cannot be created or changed.");
        }
    }

    private static void PrintRules(TerminalWriter output, IEnumerable<PluginRule> rules)
    {
        new TablePrinter(output).Print(
        [
            .. rules.GroupBy(rule => (rule.Group, Name: rule.Resource.Split('/')[0]))
                .SelectMany(resource => resource.Select(rule => (string[])
                [
                    $"  {$"{resource.Key.Name}.{rule.Group}".TrimEnd('.')}"
                        + rule.Resource[resource.Key.Name.Length..],
                    string.Join(", ", rule.Verbs)
                        + (rule.Names.IsEmpty ? "" : $" (only {string.Join(", ", rule.Names)})"),
                ])),
        ]);
    }

    private static JsonObject ToJson(PluginRule rule) => new()
    {
        ["group"] = rule.Group,
        ["resource"] = rule.Resource,
        ["verbs"] = JsonOutput.ArrayOf(rule.Verbs),
        ["names"] = JsonOutput.ArrayOf(rule.Names),
    };
}
