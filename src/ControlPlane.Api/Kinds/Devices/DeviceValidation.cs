using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Devices;

/// <summary>Defaulting and validation for the Dynamic Resource Allocation types.</summary>
internal static class DeviceValidation
{
    public const string Warning = "this cluster does not allocate devices through resource.k8s.io, so this object has"
        + " no effect on pods; request an extended resource, such as nvidia.com/gpu, instead";

    public static readonly TypeRule[] All =
    [
        new("resource.v1.DeviceClaim", Claim),
        new("resource.v1.DeviceRequest", Request),
        new("resource.v1.ExactDeviceRequest", Allocation),
        new("resource.v1.DeviceSubRequest", SubRequest),
        new("resource.v1.DeviceSelector", selector => selector.Require("cel")),
        new("resource.v1.CELDeviceSelector", selector => selector.AtMost("expression", 10 * 1024)),
        new("resource.v1.DeviceClaimConfiguration", configuration => configuration.Require("opaque")),
        new("resource.v1.DeviceClassConfiguration", configuration => configuration.Require("opaque")),
        new("resource.v1.OpaqueDeviceConfiguration", Opaque),
        new("resource.v1.Device", Device),
        new("resource.v1.DeviceAttribute", Attribute),
        new("resource.v1.ResourcePool", Pool),
    ];

    private const int ItemsMax = 32;

    /// <summary>Defaults each request of a <c>ResourceClaimSpec</c> to one device.</summary>
    public static void DefaultClaim(JsonNode? spec)
    {
        foreach (var request in spec.Items("devices", "requests"))
        {
            foreach (var choice in request.Items("firstAvailable").Append(request.Object("exactly")))
            {
                choice?.DefaultText("allocationMode", "ExactCount");
                if (choice.Text("allocationMode") == "ExactCount") choice!.Default("count", 1);
            }
        }
    }

    private static void Claim(ObjectCheck claim)
    {
        foreach (var list in (ReadOnlySpan<string>)["requests", "constraints", "config"]) claim.AtMost(list, ItemsMax);
        claim.UniqueBy("requests", "name");
        var names = claim.Items("requests").SelectMany(request => request.Items("firstAvailable")
            .Select(choice => $"{request.Text("name")}/{choice.Text("name")}").Append(request.Text("name")))
            .ToHashSet();
        foreach (var user in claim.Items("constraints").Concat(claim.Items("config")))
        {
            user.Syntax("requests", name => names.Contains(name) ? null : "must be the name of a request in the claim");
            user.Unique("requests");
        }

        foreach (var constraint in claim.Items("constraints"))
        {
            if (!constraint.Has("distinctAttribute")) constraint.Require("matchAttribute");
            constraint.Syntax("matchAttribute", name => name.Contains('/') ? null : "must include a domain");
        }
    }

    private static void Request(ObjectCheck request)
    {
        request.RequireSyntax("name", ObjectNames.Dns1123LabelProblem);
        request.AtMost("firstAvailable", 8);
        request.UniqueBy("firstAvailable", "name");
        if (request.CountOf("exactly", "firstAvailable") == 1) return;
        request.Required("", "exactly one of `exactly` or `firstAvailable` is required");
    }

    private static void SubRequest(ObjectCheck request)
    {
        request.RequireSyntax("name", ObjectNames.Dns1123LabelProblem);
        Allocation(request);
    }

    private static void Allocation(ObjectCheck request)
    {
        request.RequireSyntax("deviceClassName", ObjectNames.Dns1123SubdomainProblem);
        request.AtMost("selectors", ItemsMax);
        request.OneOf("allocationMode", "All", "ExactCount");
        request.Positive("count");
        if (request.Text("allocationMode") == "All" && request.Has("count"))
        {
            request.Invalid("count", "must not be specified when allocationMode is 'All'");
        }
    }

    private static void Opaque(ObjectCheck configuration)
    {
        configuration.RequireSyntax("driver", ObjectNames.DriverNameProblem);
        configuration.Require("parameters");
    }

    private static void Device(ObjectCheck device)
    {
        device.RequireSyntax("name", ObjectNames.Dns1123LabelProblem);
        if (device.Count("attributes") + device.Count("capacity") <= ItemsMax) return;
        device.Invalid("", $"the total number of attributes and capacities must not exceed {ItemsMax}");
    }

    private static void Attribute(ObjectCheck attribute)
    {
        if (attribute.Value.Count != 1) attribute.Invalid("", "exactly one value must be specified");
        attribute.AtMost("string", 64);
        attribute.AtMost("version", 64);
    }

    private static void Pool(ObjectCheck pool)
    {
        pool.RequireSyntax("name", name =>
            name.Split('/').Select(ObjectNames.Dns1123SubdomainProblem).FirstOrDefault(problem => problem is not null));
        pool.AtMost("name", ObjectNames.Dns1123SubdomainLengthMax);
        pool.NotNegative("generation");
        pool.Positive("resourceSliceCount");
    }
}
