using ControlPlane.Api.Kinds;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>Recognizes the ServiceAccounts of hosted plug-ins.</summary>
internal static class PluginUser
{
    private const string Prefix = "system:serviceaccount:kube-system:plugin.";

    // The kinds whose type in a plug-in has the suffix Resource.
    private static readonly string[] SuffixedKinds =
    [
        "PodTemplate", "IPAddress", "App", "DatabaseServer", "QueueUsage", "VolumeBackup", "VolumeMove",
        "VolumeRestore",
    ];

    /// <summary>Returns the name of a built-in kind's type in a plug-in.</summary>
    public static string TypeOf(string kind) => SuffixedKinds.Contains(kind) ? $"{kind}Resource" : kind;

    /// <summary>Returns the flags that bind missing <see cref="DelegatedRights"/>, or null if none do.</summary>
    public static string? RemedyForDelegated(Caller caller, List<AccessRequest> missing)
    {
        if (PluginOf(caller) is not { } plugin || missing.Exists(request => request.Namespace is null)) return null;
        var flags = missing.Select(request => $"--allow-in {request.Namespace}").Distinct();
        return $"; an administrator can add plug-in {plugin} again with {string.Join(' ', flags)}";
    }

    /// <summary>Returns the name of the plug-in that a caller is, or null.</summary>
    public static string? PluginOf(Caller caller) =>
        caller.Name.StartsWith(Prefix, StringComparison.Ordinal) ? caller.Name[Prefix.Length..] : null;

    /// <summary>Returns the change to a plug-in's source that allows a request, or null if none does.</summary>
    public static string? RemedyFor(Caller caller, AccessRequest request)
    {
        if (PluginOf(caller) is not { } plugin || !request.IsResource) return null;
        var method = (request.Verb, request.Subresource) switch
        {
            ("get" or "list" or "watch", null) => "Watches",
            ("patch", null) => "Patches",
            ("delete", null) => "Deletes",
            ("create", null) => "Owns",
            _ => null,
        };
        var remedy = $" to the Interest of plug-in {plugin} and run controlplane plugin add again";
        if (method is null)
        {
            var name = $"{$"{request.Resource}.{request.Group}".TrimEnd('.')}/{request.Subresource}".TrimEnd('/');
            return $"; add .Needs(\"{request.Verb}\", \"{name}\"){remedy}";
        }

        var builtIn = KindTable.Served.All
            .FirstOrDefault(resource => resource.Group == request.Group && resource.Plural == request.Resource);
        var call = builtIn is null
            ? $".{method}<T>(), where T is the record of {request.Resource}.{request.Group},"
            : $".{method}<{TypeOf(builtIn.Kind.Kind)}>()";
        return $"; add {call}{remedy}";
    }
}
