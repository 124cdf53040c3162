namespace ControlPlane.Api.Documents;

internal static class Hints
{
    /// <summary>Returns <c>; did you mean "x"?</c>, or an empty string if no candidate is close.</summary>
    public static string DidYouMean(string typed, IEnumerable<string> candidates) =>
        Nearest.To(typed, candidates) is { } best ? $"; did you mean \"{best}\"?" : "";
}
