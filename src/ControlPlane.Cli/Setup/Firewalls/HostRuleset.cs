using System.Diagnostics;

namespace ControlPlane.Cli.Setup.Firewalls;

/// <summary>Reads this host's firewall through the tools that manage it. Changes nothing.</summary>
internal static class HostRuleset
{
    private const string LegacyTables = "/proc/net/ip_tables_names";

    /// <summary>Leaves out the tables of a tool that is not installed.</summary>
    public static async Task<List<FirewallTable>> ReadAsync(CancellationToken stop)
    {
        var tables = NftablesParser.Parse(await RunAsync(["nft", "list", "ruleset"], stop) ?? "");
        if (await RunAsync(["iptables-nft-save", "-t", "filter"], stop) is { } rules && rules.Contains("\n:INPUT "))
        {
            // nft shows the same table, but cannot print all of its matches.
            tables.RemoveAll(table => table.IsOpenedByAgent);
            tables.Add(IptablesParser.Parse(rules, isLegacy: false));
        }

        // Querying a legacy table that is not in use would make the kernel create it.
        if (File.Exists(LegacyTables) && File.ReadLines(LegacyTables).Contains("filter")
            && await RunAsync(["iptables-legacy-save", "-t", "filter"], stop) is { } legacy)
        {
            tables.Add(IptablesParser.Parse(legacy, isLegacy: true));
        }

        return tables;
    }

    private static async Task<string?> RunAsync(string[] command, CancellationToken stop)
    {
        if (Launcher.Find(command[0], ["/usr/sbin", "/sbin", .. Launcher.SearchPath]) is not { } tool) return null;
        var result = await Launcher.RunAsync(new ProcessStartInfo(tool, command[1..]), stop);
        return result.ExitCode == 0 ? result.Output : null;
    }
}
