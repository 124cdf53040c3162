namespace ControlPlane.Health.Problems;

/// <summary>The ID of an object's problem: <c>NAMESPACE/RESOURCE/NAME[/CLASS]</c>. It is stored, so keep it.</summary>
/// <param name="Resource">The qualified name, such as <c>deployments.apps</c>.</param>
/// <param name="Class">Set for the ranks that an object can have besides its main problem.</param>
internal sealed record ObjectProblemId(string? Namespace, string Resource, string Name, ProblemRank? Class)
{
    public static string Format(ResourceKey about, ProblemRank rank)
    {
        var id = $"{about.Namespace}/{about.Resource.QualifiedName}/{Uri.EscapeDataString(about.Name)}";
        return rank is ProblemRank.BackupFailed or ProblemRank.AtRisk ? $"{id}/{rank}" : id;
    }

    /// <summary>Returns null for any other ID, such as that of a survey's problem.</summary>
    public static ObjectProblemId? Parse(string id)
    {
        if (id.Contains(':') || id.Split('/') is not [var place, var resource, var name, .. var rest]) return null;
        ProblemRank? rank = rest is [var text] && Enum.TryParse<ProblemRank>(text, out var parsed) ? parsed : null;
        if (rest.Length > 0 && rank is null) return null;
        return new(place.Length > 0 ? place : null, resource, Uri.UnescapeDataString(name), rank);
    }
}
