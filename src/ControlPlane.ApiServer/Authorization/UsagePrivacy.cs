using System.Text;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// Hides the users in a <see cref="QueueUsage"/> from other teams. A caller sees them if it may list the pods of one of
/// the queue's namespaces, which name their submitters anyway.
/// </summary>
internal sealed class UsagePrivacy(PipelineContext context, IAuthorizer authorizer)
{
    /// <summary>Returns the function that a caller's results must pass through, or null if it may see all.</summary>
    public Func<Record, Record>? RedactionFor(ResourceDescriptor resource, Caller caller)
    {
        if (resource != QueueUsage.Resource || MayListPods(caller, null)) return null;
        return record => IsMember(caller, ObjectKeys.NameOf(resource, record.Key.Span).Name)
            ? record : WithoutUsers(record);
    }

    private static Record WithoutUsers(Record record)
    {
        var usage = StoredObjects.ToDocument(record);
        foreach (var day in usage.Items("days")) day.Remove("users");
        return record with { Value = Encoding.UTF8.GetBytes(usage.ToJsonString()) };
    }

    private bool IsMember(Caller caller, string queue) => context.Values.All<Namespace>(context.Store.Latest, null)
        .Select(one => one.Object.Metadata)
        .Where(one => (one.Labels?.GetValueOrDefault(Queue.NamespaceLabel) ?? Queue.DefaultName) == queue)
        .Any(one => MayListPods(caller, one.Name));

    private bool MayListPods(Caller caller, string? @namespace) =>
        authorizer.Allows(caller, AccessRequest.For("list", Pod.Resource, @namespace));
}
