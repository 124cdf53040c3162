using ControlPlane.ApiServer.Authentication;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Installation;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Setup;

/// <summary>Tests the credentials of this host's agent.</summary>
internal static class NodeCertificate
{
    /// <summary>
    /// Returns the servers that the agent knows, since the one that it joined through may be gone. A new
    /// <c>--join</c> stands alone, because the agent forgets the others when it gets one.
    /// </summary>
    public static IReadOnlyList<Uri> ServersOf(SetupState host, SetupRequest request)
    {
        if (request.Join is not null) return host.JoinUrls;
        return [.. ClaimGuard.CachedServersOf(SetupState.AgentDirectory, host.JoinUrls).Union(host.JoinUrls)];
    }

    /// <summary>Returns null if there is no certificate, or it has expired.</summary>
    public static NodeCredentials? Open(SetupState host, IReadOnlyList<Uri> servers) => NodeCredentials.Open(
        SetupState.AgentDirectory, new NodeScope(host.Name), string.Join(',', servers), TimeProvider.System);

    /// <summary>Returns why the node needs a new certificate, worded to follow "the certificate", or null.</summary>
    public static async Task<string?> FindProblemAsync(
        SetupState host, IReadOnlyList<Uri> servers, CancellationToken stop)
    {
        if (Open(host, servers) is not { } credentials) return "has expired";
        var start = credentials.Config.ClientCertificate!().NotBefore.ToUniversalTime();
        if (start > TimeProvider.System.GetUtcNow())
        {
            return $"is not valid until {start:u}, so a clock was ahead, or this host's is behind";
        }

        using var api = new ApiConnection(credentials.Config);
        try
        {
            await api.FetchAsync(HttpMethod.Get, "/version", cancellationToken: stop);
            return null;
        }
        catch (ApiException rejection) when (rejection.Status.Code == 401)
        {
            return "was revoked, as when its host is removed";
        }
    }
}
