using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Hosting;

/// <summary>Exchanges a server token for the cluster's keys (ADR 186).</summary>
internal static class ClusterKeys
{
    /// <summary>The file in the data directory that identifies this host until it has the keys.</summary>
    public const string HostSecretName = "host-secret";

    /// <summary>Creates <c>pki</c> in a server's data directory. Can be repeated after any failure.</summary>
    /// <param name="bootstrap">The result of <see cref="JoinToken.DiscoverAsync"/>.</param>
    /// <exception cref="UserException">The token was rejected. The message gives the next step.</exception>
    public static async Task FetchAsync(
        string directory, string name, ClientConfig bootstrap, CancellationToken cancellationToken)
    {
        // Stored before the request, so that this host can repeat one whose response was lost.
        var secretPath = Path.Combine(directory, HostSecretName);
        if (!File.Exists(secretPath)) AtomicFile.WriteSecret(secretPath, RandomNumberGenerator.GetHexString(64));
        var secret = await File.ReadAllTextAsync(secretPath, cancellationToken);
        var request = new JsonObject { ["name"] = name, ["hostSecret"] = secret };
        var files = (await SendAsync(bootstrap, request, cancellationToken)).Object("files");
        if (files.TextOrNull("ca.key") is null || files.TextOrNull("ca.crt") is null)
        {
            throw new UserException("the server's response has no keys; check that the versions match");
        }

        new PkiFiles(Path.Combine(directory, "pki"))
            .Create(files!.ToDictionary(file => file.Key, file => files.Text(file.Key)));
        File.Delete(secretPath);
    }

    private static async Task<JsonNode?> SendAsync(
        ClientConfig bootstrap, JsonObject request, CancellationToken cancellationToken)
    {
        using var connection = new ApiConnection(bootstrap);
        try
        {
            return JsonNode.Parse(await connection.FetchAsync(HttpMethod.Post, IServerAuthority.JoinPath,
                Encoding.UTF8.GetBytes(request.ToJsonString()), cancellationToken: cancellationToken));
        }
        catch (ApiException rejection) when (rejection.Status.Code == 401)
        {
            throw new UserException("the servers do not accept the server token: it has expired, or its key was "
                + "retired. Create a new one with `controlplane token create --role server`");
        }
        catch (ApiException rejection)
        {
            throw new UserException($"cannot join as a server: {rejection.Message}");
        }
    }
}
