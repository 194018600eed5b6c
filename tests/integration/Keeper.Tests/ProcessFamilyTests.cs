using System.Diagnostics;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Tests;

/// <summary>Tests how the keeper identifies the processes that belong to one start of a resource.</summary>
[Collection(nameof(RealTimeWindows))]
[Trait("Depth", "daemons")]
public class ProcessFamilyTests
{
    private const int ScanCount = 500;

    [Fact]
    public void Process_is_found_by_its_environment_marker_even_during_exec()
    {
        var marker = $"MEMBERSHIP_TEST_FAMILY={Guid.NewGuid():N}";
        var name = marker.Split('=');
        var start = new ProcessStartInfo("/bin/sh", ["-c", "exec /bin/sh -c \"$AGAIN\""]);
        start.Environment.Add("AGAIN", "exec /bin/sh -c \"$AGAIN\"");
        start.Environment.Add(name[0], name[1]);
        using var process = Process.Start(start)!;
        try
        {
            var family = new ProcessFamily(marker, leader: null, group: null, TimeProvider.System);

            Assert.All(Enumerable.Range(0, ScanCount), _ => Assert.Equal([process.Id], family.ListRunning().Select(static key => key.Id)));
        }
        finally
        {
            process.Kill();
            process.WaitForExit();
        }
    }
}
