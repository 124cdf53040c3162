using System.CommandLine;

namespace ControlPlane.Hosting;

/// <summary>All settings of one command, in the order of its help.</summary>
internal sealed class SettingTable
{
    /// <summary>The one flag that is no setting: it names the file.</summary>
    public const string ConfigFlag = "--config";

    private readonly List<Setting> _rows = [];

    public IReadOnlyList<Setting> Rows => _rows;

    public Setting Add(string name, string form, string help) => Add(new Setting(name, form, help));

    public Setting Add(Setting row)
    {
        _rows.Add(row);
        return row;
    }

    /// <summary>Gives a command a flag for each row, and <c>--config</c>.</summary>
    public void AddFlagsTo(Command command)
    {
        foreach (var row in _rows)
        {
            command.Add(
                new Option<string?>(row.Flag) { Description = row.Help, HelpName = row.Form, Hidden = row.IsSecret });
        }

        command.Add(new Option<string?>(ConfigFlag)
        {
            Description =
                "YAML file of settings, each named like its flag: `name: s1`. Flags and CONTROLPLANE_… variables win.",
            HelpName = "FILE",
        });
    }
}
