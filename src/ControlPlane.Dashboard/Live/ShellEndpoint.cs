using System.Net.WebSockets;
using System.Text;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Components;
using ControlPlane.Dashboard.Login;
using ControlPlane.Health.Objects;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Dashboard.Live;

/// <summary>
/// Handles <c>/shell?at=POD&amp;container=NAME</c>, a WebSocket to a shell in a container. Browsers cannot set headers
/// on a WebSocket, so the session is passed as a second subprotocol.
/// </summary>
internal sealed class ShellEndpoint(
    DashboardSources sources, IDashboardLogin login, TimeProvider time, CancellationToken stopping)
{
    private const string Protocol = "shell";

    private const string Shell = "export TERM=xterm-256color; command -v bash >/dev/null && exec bash; exec sh";

    private static readonly TimeSpan SessionCheckInterval = TimeSpan.FromSeconds(1);

    public async Task ServeAsync(HttpContext context)
    {
        if (!context.WebSockets.IsWebSocketRequest
            || context.WebSockets.WebSocketRequestedProtocols is not [Protocol, var token])
        {
            context.Response.StatusCode = StatusCodes.Status401Unauthorized;
            return;
        }

        using var session = await DashboardSession.OpenAsync(context, token, login, sources);
        if (session is null) return;
        var pod = ObjectAddresses.Find(context.Request.Query["at"].FirstOrDefault() ?? "", sources.Kinds());
        using var browser = await context.WebSockets.AcceptWebSocketAsync(Protocol);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        await using var check = time.CreateTimer(_ =>
        {
            if (!session.IsActive || (pod is { } key && !session.User.May(Exec(key)))) linked.Cancel();
        }, null, SessionCheckInterval, SessionCheckInterval);
        try
        {
            var container = context.Request.Query["container"].FirstOrDefault() ?? "";
            await RunAsync(session.User, pod, container, browser, linked.Token);
        }
        catch (Exception end) when (end is OperationCanceledException or WebSocketException)
        {
            // The browser disconnected, the user lost access, or the server is shutting down.
        }
    }

    private static ViewerPermission Exec(ResourceKey pod) => ViewerPermission.On("create", pod, "exec");

    private async Task RunAsync(
        IDashboardUser user, ResourceKey? target, string container, WebSocket browser,
        CancellationToken cancellationToken)
    {
        try
        {
            if (target is not { } pod || pod.Resource != Pod.Resource)
            {
                throw ApiErrors.BadRequest("\"at\" must be the address of a pod, such as /o/core/pods/shop/web-0");
            }

            await user.RunTerminalAsync(pod, container, ["sh", "-c", Shell], browser, cancellationToken);
        }
        catch (ApiException rejection)
        {
            byte[] message = [PodSession.Output, .. Encoding.UTF8.GetBytes(rejection.Message)];
            await browser.SendAsync(message, WebSocketMessageType.Binary, endOfMessage: true, cancellationToken);
            await browser.CloseAsync(WebSocketCloseStatus.NormalClosure, null, cancellationToken);
        }
    }
}
