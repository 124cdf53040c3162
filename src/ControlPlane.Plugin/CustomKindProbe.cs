using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Plugin;

/// <summary>Waits until a custom kind is served, and checks the plug-in's record against its definition.</summary>
internal sealed class CustomKindProbe(IResourceClient client, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <returns>Whether the kind has a status subresource.</returns>
    /// <exception cref="ArgumentException">The record has another name or scope than the definition.</exception>
    public async Task<bool> WaitAsync(ResourceDescriptor kind, CancellationToken cancellationToken)
    {
        string? logged = null;
        while (true)
        {
            string problem;
            if (await DefinitionOfAsync(kind, cancellationToken) is not { } stored)
            {
                if (await IsServedAsync(kind, cancellationToken)) return true;
                problem = "it does not exist; install it, and the plug-in continues";
            }
            else
            {
                var definition = stored.ToDocument();
                RequireMatch(kind, definition);
                var served = definition.Items("spec", "versions").Where(one => one.Flag("served") == true).ToList();
                if (served.Find(one => one.Text("name") == kind.Version) is not { } version)
                {
                    problem = $"it serves [{string.Join(", ", served.Select(one => one.Text("name")))}] but not"
                        + $" {kind.Version}; upgrade it, or change the version in [Resource]";
                }
                else if (stored.As<CustomResourceDefinition>().IsEstablished)
                {
                    return version.Object("subresources", "status") is not null;
                }
                else problem = "it is not established; check its status.conditions";
            }

            if (problem != logged) logger.LogWarning("waiting for the CRD {Name}: {Problem}", kind, problem);
            logged = problem;
            await Task.Delay(PollInterval, time, cancellationToken);
        }
    }

    private static void RequireMatch(ResourceDescriptor kind, JsonObject definition)
    {
        if (definition.Text("spec", "names", "kind") is var name && name != kind.Kind.Kind)
        {
            throw new ArgumentException($"the CRD {kind} defines the kind {name}: rename {kind.Kind.Kind} to {name}");
        }

        if (definition.Text("spec", "scope") is var scope && (scope == "Namespaced") != kind.IsNamespaced)
        {
            throw new ArgumentException(
                $"the CRD {kind} has the scope {scope}: write IsClusterScoped ="
                    + $" {(kind.IsNamespaced ? "true" : "false")} in the [Resource] of {name}");
        }
    }

    private async Task<ResourceObject?> DefinitionOfAsync(ResourceDescriptor kind, CancellationToken cancellationToken)
    {
        try
        {
            return await client.FindAsync(
                new(CustomResourceDefinition.Resource, null, kind.QualifiedName), cancellationToken);
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return null;
        }
    }

    // An aggregated API has no definition, and a plug-in may lack the right to read one.
    private async Task<bool> IsServedAsync(ResourceDescriptor kind, CancellationToken cancellationToken)
    {
        var query = new ListQuery(FieldSelector: "metadata.name=probe");
        return await client.ListAsync(kind, query, cancellationToken).OrNullIfNotFound() is not null;
    }
}
