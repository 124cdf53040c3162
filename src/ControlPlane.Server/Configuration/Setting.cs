namespace ControlPlane.Server.Configuration;

/// <summary>
/// One setting of <c>server</c> or <c>agent</c>. Defines its flag, environment variable, <c>--config</c> key and help
/// text.
/// </summary>
/// <param name="Name">The key in the config file, such as <c>peer-listen</c>.</param>
/// <param name="Placeholder">The value's placeholder in the help, such as <c>HOST:PORT</c>.</param>
/// <param name="Help">One or two sentences. The help appends <see cref="Default"/>.</param>
internal abstract record Setting(string Name, string Placeholder, string Help)
{
    /// <summary>Whether the value is a secret. It has no flag, as every local user can read a command line.</summary>
    public bool IsSecret { get; init; }

    /// <summary>The default as a user would type it, or null for none.</summary>
    public string? Default { get; init; }

    public string Flag => $"--{Name}";

    public string Variable => "CONTROLPLANE_" + Name.ToUpperInvariant().Replace('-', '_');

    /// <summary>The value of <see cref="Variable"/>, or null if it is unset or empty.</summary>
    public string? FromEnvironment =>
        Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } value ? value : null;

    /// <exception cref="InputException">The value is invalid.</exception>
    public abstract void Validate(string text);
}

/// <param name="Parser">Checks the range too, and throws a <see cref="FormatException"/> with the remedy.</param>
internal sealed record Setting<T>(string Name, string Placeholder, string Help, Func<string, T> Parser)
    : Setting(Name, Placeholder, Help)
{
    /// <exception cref="InputException">The value is invalid.</exception>
    public T Parse(string text)
    {
        try
        {
            return Parser(text);
        }
        catch (FormatException wrong)
        {
            throw new InputException($"{Flag} {text}: {wrong.Message}");
        }
    }

    public override void Validate(string text) => Parse(text);
}
