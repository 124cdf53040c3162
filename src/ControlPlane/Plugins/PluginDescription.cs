using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Commands;
using ControlPlane.PluginHosting;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Plugins;

/// <summary>Prints a plug-in's details and rights.</summary>
internal static class PluginDescription
{
    /// <param name="state">Null if no leader has started the current revision yet.</param>
    public static void Print(TextWriter output, PluginArchive archive, PluginState? state, DateTimeOffset now)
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
            Field("Set aside", string.Join('\n', state.SetAside));
        }

        foreach (var list in (string[])["Defines", "Reconciles", "Owns", "Watches", "Defaults", "Validates"])
        {
            Field(list, string.Join(", ", current.Declaration?.NamesIn(list.ToLowerInvariant()) ?? []));
        }

        // Only the names, because values may be credentials.
        Field("Environment", string.Join(", ", current.Variables.Keys));
        output.WriteLine();
        PrintRights(output, archive.Name, current.Declaration);
        output.WriteLine();
        new TablePrinter(output).Print(
        [
            ["REVISION", "BUILD", "ADDED"],
            .. archive.Revisions.Select(revision => (string[])
            [
                revision.Number == current.Number ? $"{revision.Number} (current)" : $"{revision.Number}",
                revision.Version,
                revision.Declaration is null ? "by an earlier release" : PrintableText.Of(revision.Added),
            ]),
        ]);

        void Field(string name, string value)
        {
            if (value.Length == 0) return;
            const int Width = 16;
            var indented = PrintableText.Of(value).Replace("\n", "\n".PadRight(Width + 1), StringComparison.Ordinal);
            output.WriteLine($"{name}:".PadRight(Width) + indented);
        }
    }

    /// <param name="declaration">Null for a revision that an earlier release added.</param>
    public static void PrintRights(TextWriter output, string plugin, PluginDeclaration? declaration)
    {
        if (declaration is null)
        {
            output.WriteLine("It runs with administrator rights, because an earlier release added it. To limit them,"
                + " add it again with: controlplane plugin add");
            return;
        }

        var account = PluginGrants.KeyOf(ServiceAccount.Resource, plugin);
        output.WriteLine($"Rights of its ServiceAccount {account.Namespace}/{account.Name}, in all namespaces:");
        new TablePrinter(output).Print(
        [
            .. declaration.RulesFor(plugin).GroupBy(rule => (rule.Group, Name: rule.Resource.Split('/')[0]))
                .SelectMany(resource => resource.Select(rule => (string[])
                [
                    PrintableText.Of($"  {$"{resource.Key.Name}.{rule.Group}".TrimEnd('.')}"
                        + rule.Resource[resource.Key.Name.Length..]),
                    PrintableText.Of(string.Join(", ", rule.Verbs)
                        + (rule.Names.IsEmpty ? "" : $" (only {string.Join(", ", rule.Names)})")),
                ])),
        ]);
        if (declaration.NamesIn("validates").ToList() is [_, ..] admitted)
        {
            output.WriteLine(PrintableText.Of(
                $"It admits {string.Join(", ", admitted)}. While it is down, they cannot be created or changed."));
        }
    }
}
