using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>What a server knows of the cluster's health beyond the API objects.</summary>
public interface IServerHealth
{
    /// <summary>The admission webhooks whose last call from this server failed, in a stable order.</summary>
    IEnumerable<FailingWebhook> FailingWebhooks => [];

    /// <summary>The problems of the servers, of the backups and of the latest survey, in a stable order.</summary>
    IEnumerable<ClusterProblem> Problems => [];

    /// <summary>Keeps the survey's problems current. Call it at least every few seconds while they are read.</summary>
    void RequestSurvey()
    {
    }
}
