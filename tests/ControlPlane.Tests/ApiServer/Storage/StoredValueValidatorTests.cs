using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.ApiServer.Storage;

public sealed class StoredValueValidatorTests
{
    [Fact]
    public void A_damaged_value_is_not_taken_for_the_one_that_this_server_proposed_under_its_key()
    {
        var values = new StoredValueValidator(NullLogger.Instance);
        var key = ObjectKeys.Of(ConfigMap.Resource, "default", "m");
        byte[] whole = [.. StoredForm.HeadOf("v1", "ConfigMap"), .. "}}"u8];
        values.NoteWritten(key, whole);

        Assert.Null(values.Check(ConfigMap.Resource,
            new(key, whole[..^1], new Revision(1), new Revision(1), 1, LeaseId.None)));
        Assert.NotNull(values.Check(ConfigMap.Resource,
            new(key, whole, new Revision(1), new Revision(2), 2, LeaseId.None)));
    }
}
