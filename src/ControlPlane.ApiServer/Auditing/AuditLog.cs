using System.Buffers;
using System.Security.Cryptography.X509Certificates;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Auditing;

/// <summary>
/// Writes <c>audit.k8s.io/v1</c> events, one per line. As in kube-apiserver's default mode, a request waits for the
/// write, but succeeds if the write fails. Thread-safe.
/// </summary>
/// <param name="append">Stores one line. Never called concurrently.</param>
public sealed class AuditLog(
    AuditPolicy policy, Action<ReadOnlyMemory<byte>> append, TimeProvider time, ILogger logger)
{
    private static readonly JsonWriterOptions Format = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly Lock _lock = new();
    private bool _isFailing;

    internal long EventCount { get; private set; }

    internal long ErrorCount { get; private set; }

    internal DateTimeOffset Now => time.GetUtcNow();

    /// <summary>Returns the user that a verified client certificate names.</summary>
    public static Caller UserOf(X509Certificate2? certificate) =>
        certificate is not null && CertificateSubject.Of(certificate.SubjectName) is var (name, groups)
            ? new(name, groups) : Caller.Anonymous;

    /// <summary>Starts the record of an operation that is not a whole HTTP request.</summary>
    /// <returns>Null if the policy does not log it.</returns>
    public AuditRecord? Begin(Caller caller, in AccessRequest access, AuditOrigin origin) =>
        Begin(caller, access, origin, null, null);

    /// <summary>Starts the record of an HTTP request, and stores it in the request's features.</summary>
    /// <param name="isLongRunning">Whether to log the start of the response too.</param>
    /// <param name="version">The API version in the path.</param>
    public AuditRecord? Begin(HttpContext http, Caller caller, in AccessRequest access, string? via,
        bool isLongRunning, string? version = null)
    {
        if (Begin(caller, access, AuditOrigin.Of(http, via), UriOf(http.Request), version) is not { } record)
        {
            return null;
        }

        http.Features.Set(record);
        http.Response.Headers["Audit-Id"] = record.Id;
        if (!isLongRunning) return record;
        http.Response.OnStarting(() =>
        {
            record.Write(AuditStage.ResponseStarted, http.Response.StatusCode);
            return Task.CompletedTask;
        });
        return record;
    }

    internal void Write(JsonObject entry)
    {
        var line = new ArrayBufferWriter<byte>(1024);
        using (var writer = new Utf8JsonWriter(line, Format)) entry.WriteTo(writer);
        line.Write("\n"u8);
        lock (_lock)
        {
            EventCount++;
            try
            {
                append(line.WrittenMemory);
                _isFailing = false;
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                ErrorCount++;
                if (!_isFailing) logger.LogWarning(error, "audit events are lost until the log is writable again");
                _isFailing = true;
            }
        }
    }

    // The hub and agent sessions carry credentials in the query.
    private static string UriOf(HttpRequest request) => request.Path.ToUriComponent() + QueryString.Create(
        request.Query.Select(pair => pair.Key.ToLowerInvariant() is "access_token" or "id" or "key"
            ? new(pair.Key, "REDACTED") : pair));

    /// <summary>Starts the record of a request with a given URI.</summary>
    public AuditRecord? Begin(Caller caller, AccessRequest access, AuditOrigin origin, string? uri, string? version)
    {
        if (policy.RuleFor(origin.Impersonator ?? caller, access) is not { } rule) return null;
        var record = new AuditRecord(this, rule, origin.Impersonator ?? caller, access, origin, uri, version);
        if (origin.Impersonator is not null) record.SetImpersonated(caller);
        record.Write(AuditStage.RequestReceived, null);
        return record;
    }
}
