using System.Text.Json;
using System.Text.Json.Nodes;

namespace Membership.Keeper.Tests;

/// <summary>Checks the format of the state file, through which keepers of different releases pass on their resources.</summary>
public sealed class StateFileTests
{
    private const string Release010 = """
        {"boot":"b","breaks":3,"holds":[{"name":"new","hold":2,"type":"process","settings":"{}","stop_timeout_ms":1000,"state":"running",
        "trace":{"id":7,"start":9},"group":"/g","exclusive":false,"ran_before_start":true,"in_maintenance":true,
        "expiry_policy":{"action":"freeze","grace_ms":5000,"guarded":true,"stands_on":["disk"],"carrier_grace_ms":10},
        "cgroups_to_freeze":["/g"],"awaits_claims":true,"started_as":{"name":"old","hold":1}}]}
        """;

    [Fact]
    public void Every_field_of_release_0_1_0_is_read_and_written_again()
    {
        var file = Assert.IsType<RunFile>(JsonSerializer.Deserialize(Release010, RunFileJsonContext.Default.RunFile));
        var record = Assert.Single(file.Runs);

        var written = JsonSerializer.SerializeToNode(file, RunFileJsonContext.Default.RunFile);

        Assert.True(JsonNode.DeepEquals(JsonNode.Parse(Release010), written), written?.ToJsonString());
        Assert.Equal(record with { Trace = null, RanBeforeStart = false, CgroupsToFreeze = null }, StoredRun.Create(record, record.Group));
    }
}
