using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;

namespace ControlPlane.Tests.Api.Views;

public sealed class SharedPartTests
{
    [Theory]
    [InlineData(""" "spec":{"hostname":"h","nodeName":"n1"},"status":{"phase":"Pending"} """)]
    [InlineData(""" "spec":{"nodeName":"n1"},"status":null """)]
    [InlineData(""" "spec":{"hostname":"h","nodeName":"n1","subdomain":"s"} """)]
    [InlineData(""" "spec":{"hostname":"h","nodeName":"n\u0031"} """)]
    [InlineData(""" "spec":{"nodeSelector":{"a":"b","nodeName":"n1"}} """)]
    [InlineData(""" "spec":{"hostname":",\"nodeName\":\"n1"} """)]
    [InlineData(""" "status":{"containerStatuses":[{"containerID":"c","state":{"running":{}}}]} """)]
    public void A_stored_pod_that_is_read_in_parts_is_the_pod_that_clients_read(string members)
    {
        var stored = Encoding.UTF8.GetBytes($$"""{"metadata":{"name":"a","uid":"u"},{{members}}}""");
        var item = ResourceObject.FromStored(new(Pod.Resource, "n", "a"), "u", 7, stored);

        Assert.Equal("7", item.As<Pod>().Metadata.ResourceVersion);
        Assert.Equal(JsonSerializer.Serialize(JsonSerializer.Deserialize(item.Json.Span, Pod.TypeInfo)!, Pod.TypeInfo),
            JsonSerializer.Serialize(item.As<Pod>(), Pod.TypeInfo));
    }

    [Fact]
    public void Equal_parts_are_shared_and_a_pod_never_gets_the_parts_of_another()
    {
        // More than there are slots, and other tests use these meanwhile.
        const int count = 5_000;
        var sharedCount = 0;
        for (var number = 0; number < count; number++)
        {
            var json = Encoding.UTF8.GetBytes($$"""
                {"metadata":{"labels":{"n":"{{number}}"},"ownerReferences":null},
                 "spec":{"containers":[ {"name":"]}","image":"{{number}}"} ],"nodeName":"behind"} }
                """);
            var first = JsonSerializer.Deserialize(json, Pod.TypeInfo)!;
            var second = JsonSerializer.Deserialize(new MemoryStream(json), Pod.TypeInfo)!;
            Assert.All([first, second], pod => Assert.Equal(($"{number}", $"{number}", "behind"),
                (pod.Metadata.Labels!["n"], pod.Spec.Containers[0].Image, pod.Spec.NodeName)));
            if (ReferenceEquals(first.Spec.Containers[0], second.Spec.Containers[0])
                && ReferenceEquals(first.Metadata.Labels, second.Metadata.Labels)) sharedCount++;
        }

        Assert.InRange(sharedCount, count / 2, count);
    }
}
