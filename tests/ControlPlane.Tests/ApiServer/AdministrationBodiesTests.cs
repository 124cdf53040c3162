using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Replica.Peers;
using static ControlPlane.ApiServer.Administration.AdministrationBodies;

namespace ControlPlane.Tests.ApiServer;

/// <summary>The documents are in the format of 0.2.0.</summary>
public sealed class AdministrationBodiesTests
{
    private const string Status = """
        {"version":"v","phase":"activated","ca":"CN=c","caExpires":"2036-01-01T00:00:00Z","tokenKey":"t",
         "encryptionKey":null,"servers":[{"name":"s1","reachable":true,"current":false,"encrypted":false}],
         "pendingNodes":["n1"],"revoked":[]}
        """;

    [Fact]
    public void The_wire_formats_are_the_released_ones()
    {
        Check<KeysStatus>(Status);
        Check<KeysRequest>("""
            {"version":"v","force":false,"kinds":["ca"],"dryRun":true,"serial":"1","user":"u","tokenKey":"t"}
            """);
        Check<AgentKeys>("""{"authorities":"a","tokenKey":"t"}""");
        Check<AdminCredentials>("""{"user":"u","authorities":"a","certificate":"c","key":"k"}""");
        Check<RevocationResult>("""{"pendingServers":[],"isOwn":false}""");
        Check<MemberRequest>("""{"name":"s","peerAddress":"h:1","target":"t"}""");
        Check<MemberListing>("""{"members":[],"clusterId":null,"versionFloor":null}""");
        Check<MemberListing>("""
            {"members":[{"name":"s1","id":"1","role":"leader","peerAddress":"h:1","state":"reachable"},
              {"name":"s2","id":"2","role":"learner","peerAddress":"h:2","state":"unreachable","unreachableSince":"t",
               "diskFull":true,"missingBlobs":2,"blobProblem":"p","matchIndex":0,"versionLevel":3}],
             "clusterId":"c","versionFloor":3,"lostBlobs":1,"lostImages":"web"}
            """);
        Assert.Equal(
            "s1 is empty too and waits for the cluster of s0, s1", HelloResponse.Empty("s1", ["s1", "s0"]).Reason);

        static void Check<T>(string json) => Assert.Equal(
            JsonNode.Parse(json)!.ToJsonString(), ToDocument(ReadResponse<T>(JsonNode.Parse(json))).ToJsonString());
    }

    [Theory]
    [InlineData("pendingNodes")]
    [InlineData("servers")]
    public void A_null_or_missing_list_does_not_read_as_nothing_pending(string key)
    {
        var status = JsonNode.Parse(Status)!.AsObject();
        status[key] = null;
        Assert.Contains(key, Assert.Throws<IOException>(() => ReadResponse<KeysStatus>(status)).Message);
        status.Remove(key);
        Assert.Contains(key, Assert.Throws<IOException>(() => ReadResponse<KeysStatus>(status)).Message);
    }

    [Fact]
    public void A_request_may_have_unknown_fields_but_no_wrong_types()
    {
        Assert.Equal(new KeysRequest(), ReadRequest<KeysRequest>(new() { ["later"] = 1, ["user"] = null }));
        var error = Assert.Throws<ApiException>(() => ReadRequest<KeysRequest>(new() { ["dryRun"] = "true" }));
        Assert.Equal((400, "dryRun: has the wrong JSON type"), (error.Status.Code, error.Message));
    }
}
