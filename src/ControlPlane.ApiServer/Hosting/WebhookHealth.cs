using ControlPlane.ApiServer.Backends;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>Reports the health of admission webhooks to the dashboard.</summary>
public static class WebhookHealth
{
    /// <summary>Returns the webhooks whose last call from this server failed recently, oldest failure first.</summary>
    public static IEnumerable<WebhookFailure> FailingWebhooks(this ApiServerHost host) =>
        host.Backends.WebhookFailures.Recent();
}
