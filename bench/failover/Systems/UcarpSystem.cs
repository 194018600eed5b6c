namespace Membership.Bench.Failover.Systems;

/// <summary>ucarp, with the first machine preferred and automatic failback.</summary>
internal sealed record UcarpSystem() : FailoverSystem("ucarp", "ucarp, adverts every second (default), two machines", MachineCount: 2)
{
    private const UnixFileMode ExecutableMode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    public override IReadOnlyList<(string File, string Package)> RequiredFiles => [("/usr/sbin/ucarp", "ucarp")];

    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine)
    {
        machine.WriteFile("/up", "#!/bin/sh\nexec ip address add \"$2/24\" dev \"$1\"\n", ExecutableMode);
        machine.WriteFile("/down", "#!/bin/sh\nexec ip address delete \"$2/24\" dev \"$1\"\n", ExecutableMode);
    }

    public override string GetBootScript(FailoverTestBed bed, EmulatedMachine machine) =>
        $"ucarp --interface=l0 --srcip=\"$3\" --vhid=1 --pass=bench --addr={bed.VirtualIps[0]} --shutdown "
        + $"{(machine.HostNumber == 1 ? "--preempt" : "--advskew=100")} "
        + $"--upscript='{machine.DiskDirectory}/up' --downscript='{machine.DiskDirectory}/down' >> /var/log/ucarp.log 2>&1 &";

    public override bool IsSettled(FailoverTestBed bed, EmulatedMachine owner) =>
        owner.HostNumber == 1 && bed.Machines.All(machine => GetDaemonProcesses(machine).Count > 0);

    public override void MoveVirtualIp(FailoverTestBed bed, EmulatedMachine owner) => Stop(owner);
}
