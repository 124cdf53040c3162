using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Cli.Objects;

namespace ControlPlane.Tests.Cli;

public sealed class DescriptionTests
{
    private static readonly DateTimeOffset Now = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);

    [Fact]
    public void An_object_is_described_from_metadata_to_events()
    {
        var document = (JsonObject)JsonNode.Parse("""
            {"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"pi","namespace":"demo","labels":{"a":"b","c":"d"},"creationTimestamp":"2026-01-02T03:03:00Z","uid":"u"},
            "spec":{"backoffLimit":4,"suspend":false,"template":{"spec":{"containers":[{"name":"pi","image":"perl","command":["perl","-e"]}],"nodeSelector":{}}}},
            "status":{"active":1,"conditions":[{"type":"Complete","status":"True","lastTransitionTime":"2026-01-02T03:03:05Z","message":"all done"}]}}
            """)!;
        var events = new[]
        {
            new Event
            {
                Type = "Normal",
                Reason = "Completed",
                Message = "Job completed",
                LastTimestamp = Now.AddSeconds(-1),
                ReportingComponent = "job-controller",
            },
            new Event
            {
                Type = "Normal",
                Reason = "SuccessfulCreate",
                Message = "Created pod: pi-x",
                LastTimestamp = Now.AddSeconds(-10),
                Count = 3,
                Source = new() { Component = "job-controller" },
            },
        };
        Assert.Equal("""
            Name:                   pi
            State:                  complete: 1 done
            Namespace:              demo
            Labels:                 a: b
                                    c: d
            Created:                2026-01-02T03:03:00Z (65s ago)
            Spec:
              Backoff Limit:        4
              Template:
                Spec:
                  Containers:
                    pi:
                      Image:        perl
                      Command:      perl -e
            Status:
              Active:               1
            Conditions:
              TYPE       STATUS   SINCE   REASON   MESSAGE
              Complete   True     60s              all done
            Events:
              TYPE     REASON             AGE        FROM             MESSAGE
              Normal   SuccessfulCreate   10s (x3)   job-controller   Created pod: pi-x
              Normal   Completed          1s         job-controller   Job completed

            """.ReplaceLineEndings("\n"), Describe(document, ["complete: 1 done"], events));
    }

    [Fact]
    public void A_secret_shows_sizes_but_not_values()
    {
        var text = Describe(
            (JsonObject)JsonNode.Parse(
                """{"kind":"Secret","metadata":{"name":"s"},"data":{"password":"aHVudGVyMg=="}}""")!, [], []);
        Assert.Contains("7 bytes", text, StringComparison.Ordinal);
        Assert.DoesNotContain("aHVudGVyMg", text, StringComparison.Ordinal);
    }

    [Fact]
    public void Terminal_escape_sequences_are_neutralized()
    {
        var text = Describe(
            (JsonObject)JsonNode.Parse(
                """{"kind":"Pod","metadata":{"name":"p"},"status":{"message":"\u001b]0;owned\u0007 \u009b2J"}}""")!,
            [], []);
        Assert.Contains(@"^[]0;owned^G \x9b2J", text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_later_lines_of_a_value_are_marked_as_quoted()
    {
        var document = (JsonObject)JsonNode.Parse(
            """{"metadata":{"name":"c","annotations":{"a":"one\nb: two\n","c":"three"}}}""")!;
        Assert.StartsWith("""
            Name:                   c
            Annotations:            a: one
                                  | b: two
                                    c: three
            """, Describe(document, [], []));
    }

    [Theory]
    [InlineData("backoffLimit", "Backoff Limit")]
    [InlineData("podIP", "Pod IP")]
    [InlineData("clusterIPs", "Cluster IPs")]
    [InlineData("batch.kubernetes.io/job-name", "batch.kubernetes.io/job-name")]
    [InlineData("README", "README")]
    public void Field_names_become_titles(string field, string title) => Assert.Equal(title, Description.Title(field));

    private static string Describe(JsonObject document, string[] state, IReadOnlyList<Event> events)
    {
        var output = new StringWriter { NewLine = "\n" };
        Description.Print(new TerminalWriter(output), document, state, events, Now);
        return output.ToString();
    }
}
