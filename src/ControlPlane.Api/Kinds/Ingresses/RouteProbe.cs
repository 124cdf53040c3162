namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>
/// Lets a client check that a URL leads only to certain pods. The request's header lists them. The response's header is
/// <c>true</c> if one of them responded and no other is ready, so it reveals nothing about other pods.
/// </summary>
internal static class RouteProbe
{
    public const string Header = "ControlPlane-Expect-Pods";

    /// <summary>The most pods whose list fits the 8 KiB that many servers allow for a header.</summary>
    public const int PodsMax = 800;

    public static string ValueOf(IEnumerable<string> podUids) => string.Join(' ', podUids.Select(Abbreviate));

    public static bool Matches(string value, string[] podUids) =>
        podUids.Length > 0 && value.Split(' ').ToHashSet().IsSupersetOf(podUids.Select(Abbreviate));

    private static string Abbreviate(string uid) => uid[^Math.Min(8, uid.Length)..];
}
