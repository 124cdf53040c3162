using System.Collections.Immutable;
using System.ComponentModel;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Leases;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>
/// The Lease in <c>kube-system</c> in which the leader records what one namespace serves, so that it keeps precedence
/// (ADR 131). The entries are hashes, so that a namespace's whole budget fits in one annotation.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class ClaimRecord
{
    /// <summary>The label whose value is the namespace, and the annotation with the entries.</summary>
    public const string Label = "controlplane.dev/ingress-claims";

    // The proxy may write Leases whose names start with its own, so these must not.
    private const string NamePrefix = "ingress-claims.";

    public static bool IsRecord(string? @namespace, string name) =>
        @namespace == BuiltInIngress.Namespace && name.StartsWith(NamePrefix, StringComparison.Ordinal);

    public static string? NamespaceOf(Lease lease) =>
        IsRecord(lease.Metadata.Namespace, lease.Metadata.Name) ? lease.Metadata.Name[NamePrefix.Length..] : null;

    public static string EntriesOf(Lease lease) => lease.Metadata.Annotations?.GetValueOrDefault(Label) ?? "";

    internal static string Entry(string claim) =>
        Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(claim)), 0, 12);

    internal static Lease For(string @namespace, IEnumerable<string> claims) => new()
    {
        Metadata = new()
        {
            Namespace = BuiltInIngress.Namespace,
            Name = NamePrefix + @namespace,
            Labels = ImmutableDictionary<string, string>.Empty.Add(Label, @namespace),
            Annotations = ImmutableDictionary<string, string>.Empty.Add(
                Label, string.Join(' ', claims.Select(Entry).Distinct().Order(StringComparer.Ordinal))),
        },
        Spec = new() { HolderIdentity = @namespace },
    };
}
