using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using static ControlPlane.Api.Rules.TypeWarning;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>Warns about the fields that the built-in ingress ignores.</summary>
internal static class IngressWarnings
{
    private const string ClassSpec = "networking.v1.IngressClassSpec";

    public static readonly TypeWarning[] All =
    [
        new(ClassSpec, WarnAboutController),
        NoEffect(ClassSpec, "parameters", "the built-in controller has no parameters",
            spec => spec.Text("controller") == BuiltInIngress.Controller),
        NoEffect("networking.v1.IngressBackend", "resource", "use a Service as the backend", IsOfBuiltInClass),
        NoEffect("networking.v1.IngressTLS", "hosts", "there is no default certificate; set secretName",
            tls => !tls.Has("secretName") && IsOfBuiltInClass(tls)),
    ];

    private static bool IsOfBuiltInClass(ObjectCheck part) => part.Parent is { } parent
        ? IsOfBuiltInClass(parent)
        : part.Text("spec", "ingressClassName") == BuiltInIngress.ClassName;

    private static void WarnAboutController(ObjectCheck spec, ICollection<string> warnings)
    {
        if (spec.Text("controller") == BuiltInIngress.Controller) return;
        warnings.Add($"spec.controller: {spec.Text("controller")} is not built in; the class has no effect until that "
            + "controller runs in the cluster");
    }
}
