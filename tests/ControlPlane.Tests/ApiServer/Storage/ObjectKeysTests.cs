using System.Text;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.Tests.ApiServer.Storage;

public sealed class ObjectKeysTests
{
    [Fact]
    public void Keys_of_a_kind_and_of_a_namespace_are_ranges()
    {
        Assert.Equal(
            "/registry/batch/jobs/default/pi", Encoding.UTF8.GetString(ObjectKeys.Of(Job.Resource, "default", "pi")));
        Assert.Equal("/registry/core/nodes/n1", Encoding.UTF8.GetString(ObjectKeys.Of(Node.Resource, null, "n1")));
        Assert.Equal(("default", "pi"), ObjectKeys.NameOf(Job.Resource, ObjectKeys.Of(Job.Resource, "default", "pi")));
        Assert.Equal((null, "n1"), ObjectKeys.NameOf(Node.Resource, ObjectKeys.Of(Node.Resource, null, "n1")));
        var prefix = ObjectKeys.Prefix(Job.Resource, "default");
        Assert.True(ObjectKeys.Of(Job.Resource, "default", "zzz").AsSpan().SequenceCompareTo(
            ObjectKeys.EndOf(prefix)) < 0);
        Assert.True(ObjectKeys.Of(Job.Resource, "default2", "a").AsSpan().SequenceCompareTo(
            ObjectKeys.EndOf(prefix)) > 0);
    }
}
