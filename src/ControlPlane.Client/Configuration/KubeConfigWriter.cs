using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Client.Configuration;

/// <summary>Writes kubeconfig files for kubectl and <c>controlplane</c>.</summary>
public static class KubeConfigWriter
{
    /// <summary>
    /// Returns a kubeconfig as YAML, with one user, and a cluster and context for each server. The first context is the
    /// current one.
    /// </summary>
    /// <param name="name">The name of the first cluster and context. The others get a numeric suffix.</param>
    /// <param name="userName">The user's name in the file.</param>
    /// <param name="servers">
    /// The servers. ControlPlane's clients use all of them, whichever context is selected.
    /// </param>
    /// <param name="authorityPem">The CA certificate.</param>
    /// <param name="certificatePem">The client certificate, or null if a token is used.</param>
    /// <param name="keyPem">The client certificate's private key.</param>
    /// <param name="token">A bearer token, or null if a certificate is used.</param>
    /// <param name="namespace">The context's namespace, or null for the default.</param>
    public static string ToYaml(
        string name,
        string userName,
        IReadOnlyList<Uri> servers,
        string authorityPem,
        string? certificatePem = null,
        string? keyPem = null,
        string? token = null,
        string? @namespace = null)
    {
        var user = new JsonObject();
        if (certificatePem is not null) user["client-certificate-data"] = Base64(certificatePem);
        if (keyPem is not null) user["client-key-data"] = Base64(keyPem);
        if (token is not null) user["token"] = token;
        // kubectl supports one server per context, so create NAME, NAME-2, NAME-3 and so on.
        var clusters = new JsonArray();
        var contexts = new JsonArray();
        for (var i = 0; i < servers.Count; i++)
        {
            var one = i == 0 ? name : $"{name}-{i + 1}";
            var context = new JsonObject { ["cluster"] = one, ["user"] = userName };
            if (@namespace is not null) context["namespace"] = @namespace;
            var single = ClusterOf(servers[i], servers, authorityPem);
            clusters.Add((JsonNode)new JsonObject { ["cluster"] = single, ["name"] = one });
            contexts.Add((JsonNode)new JsonObject { ["context"] = context, ["name"] = one });
        }

        return YamlDocuments.Write(new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "Config",
            ["clusters"] = clusters,
            ["contexts"] = contexts,
            ["current-context"] = name,
            ["preferences"] = new JsonObject(),
            ["users"] = new JsonArray(new JsonObject { ["name"] = userName, ["user"] = user }),
        });
    }

    private static JsonObject ClusterOf(Uri server, IReadOnlyList<Uri> servers, string authorityPem)
    {
        var cluster = new JsonObject
        {
            ["certificate-authority-data"] = Base64(authorityPem),
            ["server"] = Address(server),
        };
        if (servers.Count > 1)
        {
            cluster["extensions"] = new JsonArray(new JsonObject
            {
                ["extension"] = new JsonObject
                {
                    ["servers"] = new JsonArray([.. servers.Select(one => JsonValue.Create(Address(one)))]),
                },
                ["name"] = KubeConfig.ServersExtension,
            });
        }

        return cluster;
    }

    /// <summary>Writes the file atomically. It contains credentials, so it is created with mode 0600.</summary>
    public static void Write(string path, string yaml)
    {
        var full = Path.GetFullPath(path);
        Directory.CreateDirectory(Path.GetDirectoryName(full)!);
        AtomicFile.Write(full, yaml, AtomicFile.OwnerOnly, Durability.PowerLoss);
    }

    private static string Base64(string pem) => Convert.ToBase64String(Encoding.UTF8.GetBytes(pem));

    private static string Address(Uri server) => server.GetLeftPart(UriPartial.Authority);
}
