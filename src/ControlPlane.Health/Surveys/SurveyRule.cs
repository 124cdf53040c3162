namespace ControlPlane.Health.Surveys;

/// <summary>One health rule over a survey. <c>doctor</c> prints its symptoms, and <c>notify</c> posts them.</summary>
/// <param name="Name">The start of its problems' IDs. They are stored and silenced, so never change it.</param>
/// <param name="Check">The heading under which <c>doctor</c> prints it.</param>
/// <param name="HasExamined">
/// Returns whether a survey has all that the rule reads about a <see cref="Symptom.Key"/>, or shows that its subject no
/// longer exists. Only then does the lack of a symptom resolve a problem.
/// </param>
internal sealed record SurveyRule(
    string Name, DoctorCheck Check, Func<ClusterSurvey, IEnumerable<Symptom>> Find,
    Func<ClusterSurvey, string, bool> HasExamined)
{
    /// <summary>Why only <c>doctor</c> reports it. Null if it is posted.</summary>
    public string? Exemption { get; private init; }

    /// <summary>Creates a rule over the metrics of each server and each agent.</summary>
    public static SurveyRule OfHosts(string name, DoctorCheck check, Func<string, Scrape, IEnumerable<Symptom>> find)
    {
        return new(name, check, Find, (survey, key) => survey.HasMetricsOf(key) || !survey.Lists(key));

        IEnumerable<Symptom> Find(ClusterSurvey survey) =>
            from host in survey.Hosts
            where host.Metrics is not null
            from symptom in find(host.Name, host.Metrics!)
            select symptom with { Key = host.Key };
    }

    /// <summary>Creates a rule over each node. What a node that is not ready has reported is out of date.</summary>
    /// <param name="isComplete">Whether a ready node's data suffices. Null if the rule reads only the Node.</param>
    public static SurveyRule OfNodes(string name, DoctorCheck check,
        Func<SurveyedNode, ClusterSurvey, IEnumerable<Symptom>> find,
        Func<SurveyedNode, ClusterSurvey, bool>? isComplete = null)
    {
        return new(name, check, Find, HasExamined);

        IEnumerable<Symptom> Find(ClusterSurvey survey) =>
            survey.Nodes.SelectMany(node => find(node, survey), (node, symptom) => symptom with { Key = node.Key });

        bool HasExamined(ClusterSurvey survey, string key) =>
            survey.FindNode(key) is not { } node || (node.IsReady && isComplete?.Invoke(node, survey) != false);
    }

    /// <summary>Creates a rule that compares or combines the metrics of all servers.</summary>
    public static SurveyRule OfServers(
        string name, DoctorCheck check, Func<ClusterSurvey, IEnumerable<Symptom>> find) =>
        new(name, check, find, (survey, _) => survey.Members.All(member => survey.HasMetricsOf(member.Key)));

    /// <summary>Creates a rule over the leader's metrics.</summary>
    /// <param name="isComplete">Whether the page has all series about a key. Null if it always does.</param>
    public static SurveyRule OfLeader(string name, DoctorCheck check, Func<Scrape, IEnumerable<Symptom>> find,
        Func<Scrape, string, bool>? isComplete = null) => new(name, check,
        survey => survey.Foremost is { } metrics ? find(metrics) : [],
        (survey, key) => survey.Foremost is { IsLeader: true } leader && isComplete?.Invoke(leader, key) != false);

    /// <summary>Creates a rule that is not posted, and not shown in the dashboard.</summary>
    public static SurveyRule ForDoctorOnly(
        string name, DoctorCheck check, Func<ClusterSurvey, IEnumerable<Symptom>> find, string because) =>
        new(name, check, find, (_, _) => true) { Exemption = because };
}
