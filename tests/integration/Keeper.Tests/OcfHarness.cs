using System.Text.Json.Nodes;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>
/// A keeper with its own OCF_ROOT, which contains the agent <c>test:Fake</c>. The agent's resource is the file <c>running</c>. A test
/// overrides an action with a shell fragment, which runs before the action's normal behaviour.
/// </summary>
internal sealed class OcfHarness : IAsyncDisposable
{
    public const string Metadata = """
        <?xml version="1.0"?>
        <!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">
        <resource-agent name="Fake"><actions>
        <action name="start" timeout="41s"/><action name="stop" timeout="42s"/><action name="validate-all" timeout="5s"/>
        <action name="monitor" timeout="43s" interval="1s"/>
        </actions></resource-agent>
        """;

    private const string Agent = """
        #!/bin/sh
        cd "$OCF_ROOT" || exit 1
        action=$1
        [ "$action$OCF_RESKEY_CRM_meta_interval" = monitor0 ] && action=probe
        echo "$action" >>calls
        env >"env.$action.new" && mv "env.$action.new" "env.$action"
        await() { until [ -e "$1" ]; do sleep 0.02; done; }
        [ -e "on.$action" ] && . "./on.$action"
        case $1 in
            meta-data) cat metadata ;;
            start) : >running ;;
            stop) rm -f running ;;
            monitor) [ -e running ] || exit 7 ;;
        esac
        """;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private OcfHarness(string root, KeeperHarness keeper, FakeDaemonConnection daemon) => (Root, Keeper, Daemon) = (root, keeper, daemon);

    public string Root { get; }

    public KeeperHarness Keeper { get; }

    public FakeDaemonConnection Daemon { get; private set; }

    /// <summary>The actions so far, without <c>meta-data</c>. A monitor action with the interval 0 is listed as <c>probe</c>.</summary>
    public string[] Calls =>
        [.. Read("calls").Split('\n', StringSplitOptions.RemoveEmptyEntries).Where(static call => call != "meta-data")];

    public static async Task<OcfHarness> StartAsync()
    {
        var root = Directory.CreateTempSubdirectory("ocf").FullName;
        var agent = Path.Combine(Directory.CreateDirectory(Path.Combine(root, "resource.d", "test")).FullName, "Fake");
        ExecutableFile.Write(agent, Agent);
        await File.WriteAllTextAsync(Path.Combine(root, "metadata"), Metadata);
        var keeper = await KeeperHarness.StartAsync(wrapperCommand: ["env", $"OCF_ROOT={root}"]);
        return new OcfHarness(root, keeper, await keeper.ConnectDaemonAsync());
    }

    /// <param name="settings">A JSON object with the settings other than the agent.</param>
    public static string CreateSettings(string settings = "{}")
    {
        var all = JsonNode.Parse(settings)!.AsObject();   // never null: the tests pass objects
        all.TryAdd("agent", "test:Fake");
        return all.ToJsonString();
    }

    public void Override(string action, string shell) => Write($"on.{action}", shell);

    public void Write(string file, string text = "")
    {
        File.WriteAllText(PathOf("new"), text);
        File.SetUnixFileMode(PathOf("new"), UnixFileMode.UserRead | UnixFileMode.UserWrite);
        File.Move(PathOf("new"), PathOf(file), overwrite: true);
    }

    public string Read(string file) => Exists(file) ? File.ReadAllText(PathOf(file)) : "";

    public bool Exists(string file) => File.Exists(PathOf(file));

    public string PathOf(string file) => Path.Combine(Root, file);

    public string[] ReadEnvironment(string action) => Read($"env.{action}").Split('\n');

    public Task WaitForFileAsync(string file) =>
        Eventually.HoldsAsync($"the agent create {file}", WaitTimeout, () => Exists(file), () => Keeper.Log);

    public async Task SendAsync(KeeperCommand command) => Assert.True(await Daemon.Connection.SendAsync(command, CancellationToken.None));

    public Task StartResourceAsync(string settings = "{}", ulong hold = 1, string name = "db", bool isExclusive = true) =>
        SendAsync(new KeeperCommand.Start(name, hold, "ocf", CreateSettings(settings), 60_000, Exclusive: isExclusive));

    public async Task RunResourceAsync(string settings = "{}", ulong hold = 1, string name = "db", bool isExclusive = true)
    {
        await StartResourceAsync(settings, hold, name, isExclusive);
        await Daemon.WaitForRunningAsync(hold);
    }

    public async Task<KeeperEvent.Stopped> StopResourceAsync(ulong hold = 1)
    {
        await Daemon.StopResourceAsync("db", hold);
        return await Daemon.WaitForStoppedAsync(hold);
    }

    public Task<KeeperEvent.Troubled> WaitForTroubleAsync(Trouble trouble) =>
        Daemon.WaitForEventAsync<KeeperEvent.Troubled>(each => each.Trouble == trouble);

    /// <param name="meanwhile">Runs while there is no keeper.</param>
    public async Task RestartKeeperAsync(Func<Task>? meanwhile = null)
    {
        await Keeper.KillKeeperAsync();
        await Daemon.DisposeAsync();
        if (meanwhile is not null) await meanwhile();
        await Keeper.StartKeeperAsync();
        Daemon = await Keeper.ConnectDaemonAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var file in Directory.GetFiles(Root, "on.*")) File.Delete(file);
        // The stop that ends the test runs the agent, so wait for it before the agent is deleted.
        await Daemon.DisposeAsync();
        await using (var daemon = await Keeper.ConnectDaemonAsync())
        {
            foreach (var held in daemon.Events.OfType<KeeperEvent.Inventory>().Single().Resources)
            {
                await daemon.StopResourceAsync(held.Name, held.StartNumber);
                await daemon.WaitForStoppedAsync(held.StartNumber);
            }
        }

        await Keeper.DisposeAsync();
        Directory.Delete(Root, recursive: true);
    }
}
