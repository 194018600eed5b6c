using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests a keeper whose directory is on a full file system.</summary>
public class FullDiskTests
{
    private const string Size = "256k";
    private const string PrintsOn = "trap 'exit 0' TERM; while :; do echo \"line $((i = i + 1))\"; sleep 0.01; done";

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [NetworkTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task What_runs_goes_on_and_a_start_is_refused_until_there_is_room_again(bool withNextKeeper)
    {
        await using var keeper = await KeeperRun.StartAsync(size: Size);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("web", 1, PrintsOn);
        await daemon.RunsAsync(1);

        Fill(keeper);
        await daemon.StartScriptAsync("other", 2, PrintsOn);
        var refused = await daemon.StoppedAsync(2);
        if (withNextKeeper)
        {
            await keeper.KillKeeperAsync();
            await keeper.StartKeeperAsync();
        }

        await using var later = await keeper.GreetAsync();
        var held = (await later.SeeAsync<KeeperEvent.Inventory>()).Resources;
        File.Delete(Filler(keeper));
        await later.StartScriptAsync("other", 3, PrintsOn);
        await later.RunsAsync(3);
        await later.StopAsync("web", 1);
        await later.StoppedAsync(1);

        Assert.Contains("No space left", refused.Reason, StringComparison.Ordinal);
        Assert.Contains(held, resource => resource is { Hold: 1, State: HeldState.Running });
    }

    [NetworkFact]
    public async Task A_program_that_prints_is_not_held_up()
    {
        await using var keeper = await KeeperRun.StartAsync(size: Size);
        await using var daemon = await keeper.GreetAsync();
        Fill(keeper);
        File.Delete(Filler(keeper));
        var done = Path.GetTempFileName();

        await daemon.StartScriptAsync("loud", 1, $"head -c 3000000 /dev/zero | tr '\\\\0' 'a' | fold -w 99; echo done > {done}; exec sleep 1000");

        await Eventually.HoldsAsync("the process finish printing", Deadline, () => new FileInfo(done).Length > 0);
        File.Delete(done);
    }

    [NetworkFact]
    public void A_lease_page_without_room_on_the_disk_is_refused()
    {
        var folder = Directory.CreateTempSubdirectory("keeper").FullName;
        Command.Run("mount", "-t", "tmpfs", "-o", "size=4k", "tmpfs", folder);
        try
        {
            File.WriteAllBytes(Path.Combine(folder, "filler"), new byte[4096]);

            Assert.Throws<IOException>(() => LeasePage.Create(Path.Combine(folder, "lease")));
        }
        finally
        {
            Command.Run("umount", folder);
            Directory.Delete(folder);
        }
    }

    private static string Filler(KeeperRun keeper) => Path.Combine(keeper.Directory, "filler");

    private static void Fill(KeeperRun keeper)
    {
        using var filler = File.Create(Filler(keeper), bufferSize: 0);
        var refused = Record.Exception(WriteOn);
        Assert.IsType<IOException>(refused);

        void WriteOn()
        {
            while (true) filler.Write(new byte[4096]);
        }
    }
}
