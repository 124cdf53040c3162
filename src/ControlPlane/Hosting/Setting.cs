namespace ControlPlane.Hosting;

/// <summary>One setting of <c>server</c> or <c>agent</c>. Its flag, its environment variable, its name in the file of
/// <c>--config</c> and its line in the help come from this row.</summary>
/// <param name="Name">As the file spells it: <c>peer-listen</c>.</param>
/// <param name="Form">What a value looks like, for the help: <c>HOST:PORT</c>.</param>
/// <param name="Help">One or two sentences, with the default.</param>
internal sealed record Setting(string Name, string Form, string Help)
{
    /// <summary>The flag is deprecated and hidden from the help: every local user can read a command line.</summary>
    public bool IsSecret { get; init; }

    public string Flag => $"--{Name}";

    public string Variable => "CONTROLPLANE_" + Name.ToUpperInvariant().Replace('-', '_');

    /// <summary>The value of <see cref="Variable"/>. Null: it is not set, or empty.</summary>
    public string? FromEnvironment =>
        Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } value ? value : null;
}
