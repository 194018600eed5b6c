using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests the failover of a virtual IP among three nodes, observed by a fourth host that pings it every 10 ms.</summary>
public class FailoverTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const string Address = "10.98.0.100";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    [RootFact]
    public async Task An_address_answers_from_the_next_machine_when_its_own_loses_power()
    {
        await StartAsync();
        var owner = Owner();

        var answers = await AskWhileAsync(async () =>
        {
            Cluster.Network.PowerOff(owner);
            await Eventually.HoldsAsync("another owner", Limit, () => Owner() is not 0 and var next && next != owner);
        });

        OneAfterTheOther(answers, 2);
    }

    [RootFact]
    public async Task A_machine_that_is_cut_off_from_the_others_falls_silent_before_the_next_one_answers()
    {
        await StartAsync();
        var owner = Owner();
        int[] others = [.. Enumerable.Range(1, 3).Where(node => node != owner)];

        var answers = await AskWhileAsync(async () =>
        {
            Cluster.Network.Split([owner], others);   // The pinging host still reaches both partitions.
            await Eventually.HoldsAsync("another owner", Limit, () => others.Any(Has));
            Cluster.Network.Heal();
            await Cluster.OneViewAsync(Limit);
        });

        OneAfterTheOther(answers, 2);
    }

    private async Task StartAsync()
    {
        await StartAsync(new ClusterPlan { Strangers = 1, MoreConfiguration = $"resources:\n  - {{ name: web-ip, type: ip, address: {Address}/24 }}\n" });
        await Eventually.HoldsAsync("an owner", Limit, () => Owner() != 0);
    }

    private int Owner() => Enumerable.Range(1, Cluster.Plan.Nodes).FirstOrDefault(Has);

    private bool Has(int host) => Cluster.Network.HasAddress(host, Address) && Cluster.Node(host).IsRunning;

    /// <summary>Pings the virtual IP while a fault is injected. Returns the time and the source MAC address of each reply.</summary>
    private async Task<IReadOnlyList<(double At, string Card)>> AskWhileAsync(Func<Task> happens)
    {
        var file = Path.Combine(Cluster.Folder, "answers.pcap");
        await using (await PacketCapture.StartAsync(Cluster.Network, 0, file))
        {
            using var socket = Cluster.Network.OpenSocket(VirtualNetwork.StrangerFirst, SocketType.Raw, ProtocolType.Icmp);
            using var over = new CancellationTokenSource();
            var asking = AskAsync(socket, over.Token);
            await AnsweredAsync(socket);
            await happens();
            await AnsweredAsync(socket);
            await over.CancelAsync();
            await asking;
        }

        var lines = Command.Run("tcpdump", "-r", file, "-e", "-n", "-tt", $"icmp[icmptype] == icmp-echoreply and src host {Address}").Split('\n', StringSplitOptions.RemoveEmptyEntries);
        return [.. lines.Select(line => line.Split(' ')).Select(words => (double.Parse(words[0], CultureInfo.InvariantCulture), words[1]))];
    }

    /// <summary>Sends an echo request every ten milliseconds.</summary>
    private static async Task AskAsync(Socket socket, CancellationToken cancellationToken)
    {
        const ushort EchoRequest = 0x0800;
        var packet = new byte[8];
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        for (ushort number = 1; !cancellationToken.IsCancellationRequested; number++)
        {
            BinaryPrimitives.WriteUInt16BigEndian(packet, EchoRequest);
            BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(2), (ushort)~(EchoRequest + number));   // the Internet checksum; the sum stays below 65536
            BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(6), number);
            socket.SendTo(packet, new IPEndPoint(IPAddress.Parse(Address), 0));
            await timer.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    /// <summary>Discards pending replies and waits for a new echo reply.</summary>
    private static async Task AnsweredAsync(Socket socket)
    {
        while (socket.Available > 0) IsAnswer(socket);
        await Eventually.HoldsAsync("an echo reply", Limit, () => socket.Available > 0 && IsAnswer(socket));
    }

    /// <summary>Receives one ICMP message and returns true if it is an echo reply. The local kernel also sends ICMP messages while no node has the address.</summary>
    private static bool IsAnswer(Socket socket)
    {
        const int EchoReply = 0, HeaderWords = 0x0F;
        var message = new byte[2048];
        var length = socket.Receive(message);
        var header = (message[0] & HeaderWords) * sizeof(uint);
        return length > header && message[header] == EchoReply;
    }

    private void OneAfterTheOther(IReadOnlyList<(double At, string Card)> answers, int owners)
    {
        var changes = answers.Zip(answers.Skip(1)).Where(pair => pair.First.Card != pair.Second.Card).ToList();
        foreach (var (last, first) in changes) Output.WriteLine($"downtime of {(first.At - last.At) * 1000:F0} ms between {last.Card} and {first.Card}");
        Assert.Equal(owners, answers.Select(answer => answer.Card).Distinct().Count());
        Assert.Equal(owners - 1, changes.Count);   // No previous owner replied after its successor had started.
    }
}
