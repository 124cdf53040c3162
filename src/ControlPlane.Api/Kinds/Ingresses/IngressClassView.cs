using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>The typed view of an IngressClass.</summary>
public sealed record IngressClassView : IResource<IngressClassView>
{
    public const string DefaultAnnotation = "ingressclass.kubernetes.io/is-default-class";

    /// <summary>The CIDRs, separated by commas, of the balancers whose forwarded headers the proxy keeps.</summary>
    public const string TrustedProxiesAnnotation = "controlplane.dev/trusted-proxies";

    /// <summary>The CIDRs of TCP balancers, whose PROXY protocol header names the visitor.</summary>
    internal const string ProxyProtocolAnnotation = "controlplane.dev/proxy-protocol-from";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("networking.k8s.io", "v1", "ingressclasses");

    public static JsonTypeInfo<IngressClassView> TypeInfo =>
        field ??= KindJson.TypeInfo<IngressClassView>(new IngressClassJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public IngressClassSpec Spec { get; init => field = value ?? new(); } = new();

    [JsonIgnore]
    public bool IsDefault => Metadata.Annotations?.GetValueOrDefault(DefaultAnnotation) == "true";

    [JsonIgnore]
    public bool IsBuiltIn => Spec.Controller == BuiltInIngress.Controller;

    [JsonIgnore]
    public string[] TrustedProxies =>
        ListAnnotation.Split(Metadata.Annotations?.GetValueOrDefault(TrustedProxiesAnnotation));
}

public sealed record IngressClassSpec(string? Controller = null);

[JsonSerializable(typeof(IngressClassView))]
internal sealed partial class IngressClassJson : JsonSerializerContext;
