using System.CommandLine;

namespace ControlPlane.Server.Configuration;

/// <summary>The settings of one command, in help order.</summary>
internal sealed class SettingTable
{
    /// <summary>The flag that names the config file. It is not itself a setting.</summary>
    public const string ConfigFlag = "--config";

    private readonly List<Setting> _rows = [];

    public IReadOnlyList<Setting> Rows => _rows;

    public Setting Add(string name, string placeholder, string help) => Add(new Setting(name, placeholder, help));

    public Setting Add(Setting row)
    {
        _rows.Add(row);
        return row;
    }

    public IReadOnlyList<Setting> AddAll(IReadOnlyList<Setting> rows)
    {
        _rows.AddRange(rows);
        return rows;
    }

    /// <summary>Adds a flag for each setting to a command, plus <c>--config</c>.</summary>
    public void AddFlagsTo(Command command)
    {
        foreach (var row in _rows)
        {
            command.Add(
                new Option<string?>(
                    row.Flag)
                { Description = row.Help, HelpName = row.Placeholder, Hidden = row.IsSecret });
        }

        command.Add(new Option<string?>(ConfigFlag)
        {
            Description =
                "YAML file of settings, each named like its flag: `name: s1`. Flags and CONTROLPLANE_… variables "
                    + "take precedence.",
            HelpName = "FILE",
        });
    }
}
