using System.Text.RegularExpressions;

namespace ControlPlane.Health.Surveys;

/// <summary>Chooses the command that recovers the most data of a claim whose node is lost.</summary>
internal static partial class LostClaims
{
    /// <summary>Returns null unless it is the claim of an app's PostgreSQL, which has a WAL archive.</summary>
    /// <param name="claim">NAMESPACE/NAME.</param>
    public static string? RecoveryCommandOf(string claim) => PostgresClaim().Match(claim) is { Success: true } parts
        ? $"controlplane app db restore postgres --time latest -a {parts.Groups[2]} -n {parts.Groups[1]}"
        : null;

    /// <param name="claim">NAMESPACE/NAME.</param>
    public static string RestoreCommandOf(string claim) =>
        RecoveryCommandOf(claim) ?? $"controlplane volume restore -n {claim.Replace('/', ' ')} --replace";

    [GeneratedRegex(@"^([^/]+)/([^.]+)\.postgres-[0-9]+\z")]
    private static partial Regex PostgresClaim();
}
