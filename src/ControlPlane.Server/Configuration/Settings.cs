using System.Collections.Immutable;

namespace ControlPlane.Server.Configuration;

/// <summary>
/// The values given for the rows of a <see cref="SettingTable"/>. Immutable. Rows are matched by name, so a table can
/// include another's row with its own default. Reading an invalid value throws an <see cref="InputException"/>.
/// </summary>
internal class Settings(SettingTable table)
{
    private readonly SettingTable _table = table;

    protected Settings(Settings other) : this(other._table) => Given = other.Given;

    private ImmutableDictionary<string, string> Given { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>Returns the unparsed value, or null if none was given. Ignores the default.</summary>
    public string? this[Setting setting] => Given.GetValueOrDefault(setting.Name);

    /// <summary>Returns whether a value was given. A default does not count.</summary>
    public bool Has(Setting setting) => Given.ContainsKey(setting.Name);

    /// <summary>Returns the value or the default.</summary>
    /// <exception cref="InputException">There is neither.</exception>
    public T Get<T>(Setting<T> setting) => setting.Parse(TextOf(setting) ?? throw new InputException(
        $"{setting.Flag} is required (as a flag, as {setting.Variable}, or in the {SettingTable.ConfigFlag} file)"));

    /// <summary>Returns the value or the default, or null if there is neither.</summary>
    public T? Find<T>(Setting<T> setting) where T : class => TextOf(setting) is null ? null : Get(setting);

    /// <inheritdoc cref="Find"/>
    public T? FindValue<T>(Setting<T> setting) where T : struct => TextOf(setting) is null ? null : Get(setting);

    public Settings With(Setting setting, string text) => new(_table) { Given = Given.SetItem(setting.Name, text) };

    /// <summary>Parses every value, so that a mistake is reported before anything starts.</summary>
    public Settings Validate()
    {
        foreach (var row in _table.Rows)
        {
            if (TextOf(row) is { } text) row.Validate(text);
        }

        return this;
    }

    private string? TextOf(Setting setting) =>
        this[setting] ?? (_table.Rows.FirstOrDefault(row => row.Name == setting.Name) ?? setting).Default;
}
