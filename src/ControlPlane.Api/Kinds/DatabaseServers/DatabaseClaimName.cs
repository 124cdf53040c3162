using System.Globalization;

namespace ControlPlane.Api.Kinds.DatabaseServers;

/// <summary>The parts of <c>STEM.ENGINE-VERSION</c>, the claim under which a database is backed up.</summary>
internal sealed record DatabaseClaimName(string Stem, string Engine, int Version)
{
    public string Server => $"{Stem}-{Engine}";

    /// <returns>Null for any other name.</returns>
    public static DatabaseClaimName? Parse(string claim) =>
        claim.Split('.') is [var stem, var kind]
        && kind.Split('-') is [("postgres" or "redis") and var engine, var text]
        && int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var version)
            ? new(stem, engine, version) : null;

    /// <summary>Whether two claims have one name, or belong to two major versions of one database.</summary>
    public static bool AreRelated(string claim, string other) =>
        claim == other || (Parse(claim) is { } database && database.Server == Parse(other)?.Server);
}
