namespace Membership.Packages.Tests.Debian;

/// <summary>What an operator and bad luck do to a Pacemaker cluster, whose service prefers n3 and then n2.</summary>
/// <param name="usesBridge">The cluster runs on the bridge instead of corosync.</param>
/// <param name="record">Receives what Pacemaker has done in each step.</param>
internal sealed class OperatorScript(DebianTestHosts hosts, bool usesBridge, List<string> record)
{
    private const string Whole = "n1 n2 n3; web on n3", WithoutN3 = "n1 n2 n3:offline; web on n2";

    // These are the commands behind "pcs cluster start" and "pcs cluster stop".
    private const string Start = "systemctl start corosync && systemctl start pacemaker";
    private const string Stop = "systemctl stop pacemaker && systemctl stop corosync";

    private const string Configure = """
        crm --force configure load update - <<END
        primitive switch stonith:fence_switch params pcmk_host_list="n1 n2 n3 n4"
        primitive web systemd:web op monitor interval=2s
        location first web 20: n3
        location second web 10: n2
        property dc-deadtime=5s stonith-action=off
        END
        """;

    /// <summary>A resource that is added starts only after a probe on every member, so a member without Pacemaker would block it.</summary>
    private const string AddAndDeleteResource = """
        set -e
        crm configure primitive extra ocf:heartbeat:Dummy
        timeout 60 crm_resource --wait
        crm_resource --locate --resource extra | grep 'running on'
        crm --wait resource stop extra
        crm configure delete extra
        """;

    /// <summary>On either stack, the controller of a busy host can still list the node after crm_node has returned.</summary>
    private const string RemoveN4 = """
        timeout 60 bash -ec 'while crm_node --force --remove n4; nodes=$(crm_node --list); [[ $nodes == *n4* ]]; do :; done'
        """;

    private static readonly string[] Members = ["n1", "n2", "n3"];

    private readonly PacemakerObserver _pacemaker = new(hosts);

    public static string[] Names { get; } = ["n1", "n2", "n3", "n4"];

    public async Task RunAsync()
    {
        SetUp();
        await ExpectAsync("the start", Whole);
        await StopAndStartAsync();
        await RebootWithPacemakerDisabledAsync();
        await AddAndRemoveNodeAsync();

        var service = hosts.Run("n3", "systemctl show --property InvocationID web");
        await hosts.PauseAsync("n3", TimeSpan.FromSeconds(2));
        hosts.Run("n1", AddAndDeleteResource);
        await ExpectAsync("n3 pauses for 2 s", Whole);
        record.Add($"the service has kept running: {service == hosts.Run("n3", "systemctl show --property InvocationID web")}");

        var ring = usesBridge ? "membershipd" : "corosync";
        await BreakN3Async("the clients' server freezes", () => Signal("STOP", "corosync"));
        await BreakN3Async("the ring freezes", () => Signal("STOP", ring));
        await BreakN3Async("the clients' server is killed", () => Signal("KILL", "corosync"));
        await BreakN3Async("the ring is killed", () => Signal("KILL", ring));
        await BreakN3Async("the cable is cut", () => hosts.Unplug("n3"));
    }

    private void SetUp()
    {
        foreach (var name in Names)
        {
            hosts.Run(name, PacemakerChangeover.WriteCorosyncConf(3));
            hosts.Run(name, PacemakerObserver.InstallFenceAgent);
            hosts.Run(name, @"printf '[Service]\nExecStart=/bin/sleep infinity\n' >/etc/systemd/system/web.service");
        }

        if (usesBridge)
        {
            hosts.Run("n1", "mbr config import /etc/corosync/corosync.conf --out /etc/membership");
            foreach (var name in Names[1..]) hosts.Run("n1", $"scp -p /etc/membership/* {name}:/etc/membership/");
            foreach (var name in Names) hosts.Run(name, "apt install ./membership-corosync_*.deb && systemctl enable membershipd");
        }

        OnEach(Members, Start);
        hosts.Run("n1", "until crm_mon -1 | grep -F 'Online: [ n1 n2 n3 ]'; do sleep 0.5; done 2>/dev/null");
        hosts.Run("n1", Configure);
    }

    private async Task StopAndStartAsync()
    {
        hosts.Run("n3", Stop);
        hosts.Run("n1", AddAndDeleteResource);
        await ExpectAsync("n3 is stopped", WithoutN3);
        hosts.Run("n3", Start);
        await ExpectAsync("n3 is started", Whole);
        hosts.Run("n3", "systemctl restart corosync");
        await ExpectAsync("n3 is restarted", Whole);

        StopAll();
        OnEach(Members, Start);
        await ExpectAsync("all are stopped and started", Whole);
        StopAll();
        OnEach(["n1", "n2"], Start);
        await ExpectAsync("all are stopped, and two are started", WithoutN3);
        await ReturnN3Async();
    }

    private async Task RebootWithPacemakerDisabledAsync()
    {
        hosts.Run("n3", Stop);
        hosts.PowerOff("n3");
        await hosts.BootAsync("n3");
        hosts.Run("n1", AddAndDeleteResource);
        await ExpectAsync("n3 reboots with Pacemaker disabled", WithoutN3);
        hosts.Run("n3", Start);
        await ExpectAsync("n3 is started", Whole);
    }

    private async Task AddAndRemoveNodeAsync()
    {
        ChangeNodeList(4, @"/id: 3,/{p; s/n3/n4/; s/id: 3/id: 4/; s/\.3:/.4:/}");
        hosts.Run("n4", Start);
        await ExpectAsync("n4 is added", "n1 n2 n3 n4; web on n3");

        hosts.Run("n4", Stop);
        await ExpectAsync("n4 is stopped", "n1 n2 n3 n4:offline; web on n3");
        ChangeNodeList(3, "/id: 4,/d");
        hosts.Run("n1", RemoveN4);
        await ExpectAsync("n4 is removed", Whole);
    }

    private void ChangeNodeList(int count, string edit)
    {
        OnEach(Names, PacemakerChangeover.WriteCorosyncConf(count));
        if (usesBridge) OnEach(Names, $"sed -i '{edit}' /etc/membership/membership.yaml");
        hosts.Run("n1", "corosync-cfgtool -R");
    }

    private async Task BreakN3Async(string step, Action fault)
    {
        fault();
        await ExpectAsync(step, WithoutN3);
        await ReturnN3Async();
    }

    private async Task ReturnN3Async()
    {
        hosts.PowerOff("n3");
        await hosts.BootAsync("n3");
        hosts.Run("n3", Start);
        await ExpectAsync("n3 returns", Whole);
    }

    private async Task ExpectAsync(string step, string state)
    {
        var fenced = await _pacemaker.AwaitAsync(state);
        var votes = hosts.Run("n1", "corosync-quorumtool -s | grep -E '^(Nodes|Quorate|Expected votes|Total votes):' | xargs").Trim();
        record.Add($"{step}: {state}; fenced [{string.Join(' ', fenced)}]; {votes}");
    }

    private void StopAll()
    {
        OnEach(Members, "systemctl stop pacemaker");
        OnEach(Members, "systemctl stop corosync");
    }

    private void Signal(string signal, string unit) =>
        hosts.Run("n3", $"kill -{signal} $(systemctl show --value --property MainPID {unit})");

    private void OnEach(string[] names, string command) => Parallel.ForEach(names, name => hosts.Run(name, command));
}
