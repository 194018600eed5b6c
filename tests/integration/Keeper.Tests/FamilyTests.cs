using System.Diagnostics;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Tests;

/// <summary>Tests how the keeper identifies the processes that belong to one start of a resource.</summary>
public class FamilyTests
{
    private const int Looks = 500;

    [Fact]
    public void A_process_belongs_to_its_start_also_while_it_begins_another_program()
    {
        var mark = $"MEMBERSHIP_TEST_FAMILY={Guid.NewGuid():N}";
        var name = mark.Split('=');
        var start = new ProcessStartInfo("/bin/sh", ["-c", "exec /bin/sh -c \"$AGAIN\""]);
        start.Environment.Add("AGAIN", "exec /bin/sh -c \"$AGAIN\"");
        start.Environment.Add(name[0], name[1]);
        using var process = Process.Start(start)!;
        try
        {
            var family = new ProcessFamily(mark, leader: null, group: null);

            Assert.All(Enumerable.Range(0, Looks), _ => Assert.Equal([process.Id], family.ListRunning().Select(static key => key.Id)));
        }
        finally
        {
            process.Kill();
            process.WaitForExit();
        }
    }
}
