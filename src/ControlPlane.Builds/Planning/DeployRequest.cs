namespace ControlPlane.Builds.Planning;

/// <summary>What to deploy. Most properties are the flags of <c>deploy</c>, with null for the default.</summary>
/// <param name="Directory">An absolute path without a trailing separator.</param>
internal sealed record DeployRequest(string Directory)
{
    public string? Name { get; init; }

    public string? From { get; init; }

    public string? Image { get; init; }

    public string? Command { get; init; }

    public IReadOnlyList<string> Hosts { get; init; } = [];

    public string? Port { get; init; }

    public string? Registry { get; init; }

    public string? Registries { get; init; }

    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(5);

    public bool Rebuilds { get; init; }

    public bool IsDryRun { get; init; }

    /// <summary>How a dry run prints the objects: <c>yaml</c> or <c>json</c>.</summary>
    public string? OutputFormat { get; init; }

    /// <summary>Whether the directory has only files that Git tracks, whatever its <c>.gitignore</c> says.</summary>
    public bool IsCommit { get; init; }

    /// <summary>Whether to leave out virtual environments, fetched results and all that Git ignores.</summary>
    public bool OmitsGenerated { get; init; }

    /// <summary>Null unless <c>git push</c> has started the deploy.</summary>
    public GitPush? Push { get; init; }

    /// <summary>What <c>app releases</c> shows for the release.</summary>
    public string Description { get; init; } = "Deploy";
}
