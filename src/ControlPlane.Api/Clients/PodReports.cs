namespace ControlPlane.Api.Clients;

/// <summary>Several patches of <c>pods/status</c> in one request and one log entry (ADR 54).</summary>
/// <remarks>The client posts <c>[{"namespace":"shop","name":"web","patch":{…}}, …]</c>. The answer is
/// <c>{"stored":[true, …]}</c>. A patch that was not stored is sent again as a request of its own, which then says
/// what is wrong with it.</remarks>
public static class PodReports
{
    public const string Path = "/controlplane/v1/pod-reports";

    /// <summary>The log entry of so many usual pods stays below the size that .NET frees only rarely.</summary>
    public const int CountMax = 32;
}
