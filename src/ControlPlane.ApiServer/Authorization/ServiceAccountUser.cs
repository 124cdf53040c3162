using ControlPlane.Api.Schemas;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>Converts between ServiceAccounts and their user names.</summary>
internal static class ServiceAccountUser
{
    public static string NameOf(string @namespace, string account) => $"system:serviceaccount:{@namespace}:{account}";

    /// <summary>Returns null if the user is not a ServiceAccount.</summary>
    public static (string Namespace, string Name)? Parse(string user) =>
        user.Split(':') is ["system", "serviceaccount", var @namespace, var name]
            && ObjectNames.Dns1123LabelProblem(@namespace) is null && ObjectNames.Dns1123SubdomainProblem(name) is null
            ? (@namespace, name)
            : null;
}
