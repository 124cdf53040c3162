using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Schedulers;

/// <summary>
/// Converts who may reach one port through marathon-lb. A label that may restrict access and is not converted denies
/// all visitors (ADR 210).
/// </summary>
internal sealed class MarathonAccess
{
    private const string Everyone = "0.0.0.0/0,::/0";

    // Any other label is, or may be, a template of HAProxy's configuration, which can have any access rule.
    private static readonly string[] Tuning =
    [
        "PORT", "MODE", "STICKY", "BALANCE", "USE_HSTS", "SSL_CERT", "BACKEND_WEIGHT", "BACKEND_STICKY_OPTIONS",
        "BACKEND_HEALTHCHECK_PORT_INDEX", "BACKEND_HTTP_HEALTHCHECK_OPTIONS", "BACKEND_TCP_HEALTHCHECK_OPTIONS",
        "BACKEND_SERVER_OPTIONS", "HTTP_BACKEND_PROXYPASS_PATH", "HTTP_BACKEND_REVPROXY_PATH", "HTTP_BACKEND_REDIR",
    ];

    private readonly string _secretName;

    /// <param name="secretName">The name for the Secret of a password.</param>
    public MarathonAccess(SourceField labels, int portIndex, string secretName)
    {
        _secretName = secretName;
        var prefix = $"HAPROXY_{portIndex}_";
        var group = labels[$"{prefix}GROUP"].Or(labels["HAPROXY_GROUP"]);
        if (group.Exists && !WordsOf(group).Contains("external")) Deny(group, "is not for the group external");
        foreach (var label in labels.Members.Where(label => label.Name.StartsWith(prefix) && label.Text is not null))
        {
            Read(label, label.Name[prefix.Length..]);
        }
    }

    /// <summary>The annotations of the port's Ingress.</summary>
    public JsonObject Annotations { get; } = [];

    public JsonObject? Secret { get; private set; }

    /// <summary>Returns whether a label's value may have a password or its hash.</summary>
    public static bool IsConfidential(string label) =>
        label.StartsWith("HAPROXY_") && (label.Contains("AUTH") || label.Contains("USERLIST"));

    public static string[] WordsOf(SourceField label) =>
        label.Text?.Split([',', ' '], StringSplitOptions.RemoveEmptyEntries) ?? [];

    private void Read(SourceField label, string name)
    {
        var isTrue = label.Required.ToLowerInvariant() is "true" or "t" or "yes" or "y" or "1";
        switch (name)
        {
            case "VHOST" or "GROUP":
                break;
            case "PATH":
                if (WordsOf(label).Any(word => word is not (['/', ..] or "-i"))) Deny(label, "is no list of prefixes");
                break;
            case "ENABLED":
                if (!isTrue) Deny(label, "disables the port");
                break;
            case "REDIRECT_TO_HTTPS":
                if (isTrue) Annotations[$"{IngressPolicy.Nginx}force-ssl-redirect"] = "true";
                break;
            case "AUTH":
                ReadPassword(label);
                break;
            case "BACKEND_NETWORK_ALLOWED_ACL" or "HTTP_BACKEND_NETWORK_ALLOWED_ACL":
                ReadAllowlist(label);
                break;
            default:
                if (Tuning.Contains(name)) label.Warn("has no effect on the Ingress");
                else Deny(label, "may restrict access, and is not converted");
                break;
        }
    }

    // Without its Secret, an Ingress rejects every request.
    private void ReadPassword(SourceField label)
    {
        Annotations[$"{IngressPolicy.Nginx}auth-type"] = "basic";
        Annotations[$"{IngressPolicy.Nginx}auth-secret"] = _secretName;
        if (label.Required.Split(':') is not [not "", var hash] || !PasswordFile.IsSupported(hash))
        {
            label.ReportLoss("the password, whose hash is not supported, so nobody is admitted; run: htpasswd -cB auth "
                + $"USER && kubectl create secret generic {_secretName} --from-file=auth");
            return;
        }

        Secret = NewManifest("v1", "Secret", _secretName);
        Secret.ObjectOrNew("data")[PasswordFile.Key] = Convert.ToBase64String(Encoding.UTF8.GetBytes(label.Required));
    }

    private void ReadAllowlist(SourceField label)
    {
        const string Key = $"{IngressPolicy.Nginx}allowlist-source-range";
        var ranges = WordsOf(label);
        var isList = ranges.Length > 0 && ranges.All(range => IngressPolicy.RangeOf(range) is not null);
        if (isList && !Annotations.ContainsKey(Key)) Annotations[Key] = string.Join(',', ranges);
        else Deny(label, "is not the port's one list of addresses");
    }

    private void Deny(SourceField label, string why)
    {
        Annotations[$"{IngressPolicy.Nginx}denylist-source-range"] = Everyone;
        label.ReportLoss($"all visitors, because this label {why}; to admit some, replace the Ingress's annotation "
            + "denylist-source-range with your own rules");
    }
}
