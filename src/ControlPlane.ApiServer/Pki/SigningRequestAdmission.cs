using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Pki;

/// <summary>
/// Admits CertificateSigningRequests: records the requester, parses the PEM fields, and requires the <c>approve</c> or
/// <c>sign</c> permission for the signer.
/// </summary>
internal sealed class SigningRequestAdmission(IAuthorizer authorizer) : AdmissionPlugin
{
    private const string Group = "certificates.k8s.io";

    public override bool Handles(in AdmissionTarget target) =>
        target.Resource is { Group: Group, Plural: "certificatesigningrequests" }
            && target.Operation is AdmissionOperation.Create or AdmissionOperation.Update;

    // This stage follows all mutations, so not even a webhook can forge the requester.
    public override void Allocate(AdmissionRequest request)
    {
        if (!request.Target.CreatesObject) return;
        var spec = request.Object!.ObjectOrNew("spec");
        var caller = request.Caller;
        spec["username"] = caller.Name;
        spec.SetTexts("groups", caller.Groups);
        spec.Remove("uid");
        spec.Remove("extra");
        if (caller.Uid.Length > 0) spec["uid"] = caller.Uid;
        foreach (var (key, values) in caller.Extra) spec.ObjectOrNew("extra").SetTexts(key, values);
    }

    public override void Validate(AdmissionRequest request)
    {
        if (request.OldObject is not { } existing) ValidateRequest(request);
        else if (request.Subresource == "approval") RequirePermission(request, "approve");
        else if (!JsonNode.DeepEquals(request.Object.At("status"), existing["status"]))
        {
            RequirePermission(request, "sign");
            if (request.Object.Text("status", "certificate").Length > 0) ValidateCertificate(request);
        }
    }

    private static void ValidateRequest(AdmissionRequest request)
    {
        CertificateSubject subject;
        try
        {
            var parsed = ClientCertificateSigner.Parse(Decode(request, "spec", "request"));
            subject = CertificateSubject.Of(parsed.SubjectName);
        }
        catch (FormatException invalid)
        {
            throw Invalid(request, "spec.request", invalid.Message);
        }

        if (request.Object.Text("spec", "signerName") == ClientCertificateSigner.Name
            && subject.Groups.Contains(Caller.Masters))
        {
            throw ApiErrors.Forbidden(request.Resource, request.Name,
                $"use of {ClientCertificateSigner.Name} signer with {Caller.Masters} group is not allowed");
        }
    }

    private static void ValidateCertificate(AdmissionRequest request)
    {
        try
        {
            X509Certificate2.CreateFromPem(Decode(request, "status", "certificate")).Dispose();
        }
        catch (CryptographicException)
        {
            throw Invalid(request, "status.certificate", "must contain at least one CERTIFICATE PEM block");
        }
    }

    private static string Decode(AdmissionRequest request, string parent, string field) =>
        Encoding.UTF8.GetString(Convert.FromBase64String(request.Object.Text(parent, field)));

    private static ApiException Invalid(AdmissionRequest request, string field, string detail)
    {
        var errors = new FieldErrors();
        errors.Invalid(field, "\"<PEM data>\"", detail);
        return ApiErrors.Invalid(request.Resource.Kind, request.Name, errors);
    }

    private void RequirePermission(AdmissionRequest request, string verb)
    {
        var signer = request.OldObject.Text("spec", "signerName");
        if (Allows(signer) || Allows($"{signer.Split('/')[0]}/*")) return;
        throw ApiErrors.Forbidden(request.Resource, request.Name, $"user not permitted to {verb} requests with"
            + $" signerName \"{signer}\"; grant the verb {verb} on signers.{Group} with that resource name");

        bool Allows(string name) =>
            authorizer.Allows(request.Caller, new AccessRequest(verb, Group, "signers", null, null, name, ""));
    }
}
