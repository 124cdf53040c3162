using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rule about the candidates for the cluster's floating address.</summary>
internal static class FloatingAddressRules
{
    public static IEnumerable<Symptom> Of(SurveyedNode node, ClusterSurvey survey)
    {
        if (ReportOf(node) is not { } report) yield break;
        if (report.Error is { } error)
        {
            yield return new($"node {node.Name}", "cannot hold the floating address", $"{report.Address}: {error}")
            {
                Severity = ProblemSeverity.Error,
            };
        }
        else if (report.IsHolder && survey.Nodes.Count(other => ReportOf(other) is { IsHolder: true }) > 1)
        {
            yield return new($"node {node.Name}", "is not the only holder of the floating address",
                "allow IP protocol 112 to 224.0.0.254 between the ingress nodes, which must share a network segment")
            {
                Severity = ProblemSeverity.Outage,
            };
        }
    }

    // A lost node's last report still names it as the holder.
    private static FloatingReport? ReportOf(SurveyedNode node) => node is { IsReady: true, Agent.Error: null }
        ? FloatingReport.Parse(node.Node.TextOrNull("metadata", "annotations", FloatingReport.Annotation)) : null;
}
