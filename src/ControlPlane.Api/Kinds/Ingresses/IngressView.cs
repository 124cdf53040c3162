using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>The typed view of an Ingress. The name <c>Ingress</c> belongs to the untyped kind of plug-ins.</summary>
public sealed record IngressView : IResource<IngressView>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("networking.k8s.io", "v1", "ingresses");

    public static JsonTypeInfo<IngressView> TypeInfo => field ??= KindJson.TypeInfo<IngressView>(new IngressJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public IngressSpec Spec { get; init => field = value ?? new(); } = new();

    public ExposedStatus? Status { get; init; }

    /// <summary>The class in the spec or in the legacy annotation, or null for the default class.</summary>
    [JsonIgnore]
    public string? ClassName =>
        Spec.IngressClassName ?? Metadata.Annotations?.GetValueOrDefault(IngressRules.LegacyClassAnnotation);

    /// <summary>The hosts that the Ingress claims. "" stands for all hosts that no Ingress names.</summary>
    [JsonIgnore]
    public IEnumerable<string> Hosts =>
        (Spec.Rules ?? []).Select(rule => rule.Host ?? "").DefaultIfEmpty("").Distinct();

    /// <summary>The backends of all paths, and the default backend.</summary>
    [JsonIgnore]
    public IEnumerable<IngressBackend> Backends => (Spec.Rules ?? []).SelectMany(rule => rule.Http?.Paths ?? [])
        .Select(path => path.Backend).Append(Spec.DefaultBackend).OfType<IngressBackend>();

    /// <summary>The names of the TLS Secrets, which are in the namespace of the Ingress.</summary>
    [JsonIgnore]
    public IEnumerable<string> SecretNames => (Spec.Tls ?? []).Select(tls => tls.SecretName).OfType<string>();

    internal bool IsCanary =>
        bool.TryParse(Metadata.Annotations?.GetValueOrDefault(IngressPolicy.CanaryAnnotation), out var flag) && flag;

    /// <summary>Returns the names and wildcards that have a TLS Secret. "" stands for all hosts.</summary>
    internal HashSet<string> TlsHosts() => [.. (Spec.Tls ?? []).Where(tls => tls.SecretName is not null)
        .SelectMany(tls => (tls.Hosts ?? []).DefaultIfEmpty(""))];
}

public sealed record IngressSpec(
    string? IngressClassName = null,
    IngressBackend? DefaultBackend = null,
    IReadOnlyList<IngressTls>? Tls = null,
    IReadOnlyList<IngressRule>? Rules = null);

public sealed record IngressTls(IReadOnlyList<string>? Hosts = null, string? SecretName = null);

public sealed record IngressRule(string? Host = null, IngressHttpRule? Http = null);

public sealed record IngressHttpRule(IReadOnlyList<IngressPath>? Paths = null);

public sealed record IngressPath(string? Path = null, string? PathType = null, IngressBackend? Backend = null);

/// <param name="Service">Null if the backend is a <c>resource</c>.</param>
public sealed record IngressBackend(IngressServiceBackend? Service = null);

public sealed record IngressServiceBackend(string Name = "", IngressServicePort? Port = null)
{
    /// <summary>Returns the TCP port that this backend selects, or null if the Service lacks it.</summary>
    public ServicePort? PortOf(Service service) => service.Spec.Ports.FirstOrDefault(port =>
        port.Protocol is null or "TCP" && (Port?.Name is { } name ? port.Name == name : port.Port == Port?.Number));
}

public sealed record IngressServicePort(string? Name = null, int? Number = null);

[JsonSerializable(typeof(IngressView))]
internal sealed partial class IngressJson : JsonSerializerContext;
