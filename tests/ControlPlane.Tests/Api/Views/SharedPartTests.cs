using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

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
    [InlineData(""" "status":{"phase":"Running","containerStatuses":[],"podIP":"10.0.0.1"},"spec":{} """)]
    [InlineData(""" "spec":{"nodeName":null},"status":{ "containerStatuses" : [ {"name":"c"} ] , "phase":"Failed"} """)]
    public void A_stored_pod_that_is_read_in_parts_is_the_pod_that_clients_read(string members)
    {
        var stored = Encoding.UTF8.GetBytes($$"""{"metadata":{"name":"a","uid":"u"},{{members}}}""");
        var item = ResourceObject.FromStored(new(Pod.Resource, "n", "a"), "u", 7, stored);

        Assert.Equal("7", item.As<Pod>().Metadata.ResourceVersion);
        Assert.Equal(JsonSerializer.Serialize(JsonSerializer.Deserialize(item.Json.Span, Pod.TypeInfo)!, Pod.TypeInfo),
            JsonSerializer.Serialize(item.As<Pod>(), Pod.TypeInfo));
    }

    [Theory]
    [InlineData("""{"resourceVersion":"w","name":"\u0062","uid":null,"labels":{"name":"l"}}""", "b", "", "w")]
    [InlineData("""{"uid":"other"}""", "", "other", null)]
    [InlineData("null", "", "", null)]
    public void The_view_of_a_pod_has_the_name_and_uid_of_its_bytes(
        string metadata, string name, string uid, string? version)
    {
        var json = Encoding.UTF8.GetBytes($$"""{"metadata":{{metadata}} }""");
        var read = new ResourceObject(Pod.Resource, "n", "a", "u", 0, json).As<Pod>().Metadata;

        Assert.Equal((name, uid, version), (read.Name, read.Uid, read.ResourceVersion));
    }

    [Fact]
    public void Siblings_keep_their_own_containers_also_through_copies()
    {
        var first = StatusWith("first");
        var second = StatusWith("second");

        Assert.Equal("first", (first with { Phase = "Failed" }).ContainerStatuses.Single().ContainerID);
        Assert.Equal("second", second.ContainerStatuses.Single().ContainerID);
        Assert.Empty((first with { ContainerStatuses = [] }).ContainerStatuses);

        static PodStatus StatusWith(string id) => new ResourceObject(Pod.Resource, "n", id, id, 1,
            Encoding.UTF8.GetBytes($$"""{"status":{"containerStatuses":[{"containerID":"{{id}}"}]} }"""))
            .As<Pod>().Status;
    }

    [Fact]
    public void A_cleared_cache_keeps_no_part()
    {
        var json = """{"metadata":{"labels":{"cleared":"yes"}}}"""u8;
        var before = JsonSerializer.Deserialize(json, Pod.TypeInfo)!.Metadata.Labels;

        SharedPartCaches.Clear();

        var after = JsonSerializer.Deserialize(json, Pod.TypeInfo)!.Metadata.Labels;
        Assert.NotSame(before, after);
        Assert.Equal(before, after);
    }

    [Fact]
    public void Large_parts_are_shared_only_if_they_are_equal()
    {
        // More than the cache has slots for large parts.
        const int count = 300;
        var sharedCount = 0;
        for (var number = 0; number < count; number++)
        {
            var value = $"{new string('x', 9_000)}{number}";
            var json = Encoding.UTF8.GetBytes($$"""{"metadata":{"annotations":{"a":"{{value}}"} } }""");
            var first = JsonSerializer.Deserialize(json, Pod.TypeInfo)!.Metadata.Annotations!;
            var second = JsonSerializer.Deserialize(json, Pod.TypeInfo)!.Metadata.Annotations!;
            Assert.Equal((value, value), (first["a"], second["a"]));
            if (ReferenceEquals(first, second)) sharedCount++;
        }

        Assert.InRange(sharedCount, count / 2, count);
    }

    [Fact]
    public void Equal_parts_are_shared_and_a_pod_never_gets_the_parts_of_another()
    {
        // More than the cache has slots. Other tests use the cache concurrently.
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
