using System.Text.Json.Nodes;
using Membership.Namespaces;

namespace Membership.EndToEnd.Alerts;

/// <summary>An event as a receiver got it.</summary>
internal sealed record ReceivedEvent(string Sender, string Id, string Kind, string About, string? Node, string? Problem);

/// <summary>A webhook outside the cluster, a command and local mail, and what they have received.</summary>
internal sealed class LabReceivers
{
    public const string Token = "tok-4f9a1c";

    /// <summary>The files in which the receivers store one message a line.</summary>
    public const string Webhook = "webhook", Command = "command", Unanswered = "unanswered";

    public const string Section = """
        alerts:
          - { name: hook, url: "http://10.0.0.201:8080/alerts", headers: { Authorization: "Bearer ${secret_file:hook.secret}" } }
          - { name: script, command: [/bin/sh, -c, "cat >>/lab/command"], user: nobody }
          - { name: ops, mail: root }
        """;

    private const string Server = $"""
        import http.server, os

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                if self.headers["Authorization"] != "Bearer {Token}":
                    return self.send_error(401)
                hangs = os.path.exists("hang")
                with open("{Unanswered}" if hangs else "{Webhook}", "ab") as file:
                    file.write(body)
                if hangs:
                    self.rfile.read()
                else:
                    self.send_response(204)
                    self.end_headers()

        server = http.server.ThreadingHTTPServer(("10.0.0.201", 8080), Handler)
        if os.fork() == 0:
            server.serve_forever()
        """;

    private readonly DebianLab _lab;
    private DateTimeOffset _since;

    /// <summary>Starts the webhook, which ends with the lab, and provides its token to the cluster that is started next.</summary>
    public LabReceivers(DebianLab lab)
    {
        _lab = lab;
        File.WriteAllText(GetPath("server.py"), Server);
        lab.Run("n1", $"cd /lab; touch {Webhook} {Unanswered}; install -m 666 /dev/null {Command}; mkdir -p cluster");
        lab.Run("n1", $"umask 077; echo {Token} >/lab/cluster/hook.secret");
        lab.Run(DebianLab.Client, $"cd {lab.SharedDirectory}; setsid python3 server.py </dev/null >server.log 2>&1");
    }

    /// <summary>Makes the webhook store requests in <see cref="Unanswered"/> and never respond, or work again.</summary>
    public void SetWebhookHanging(bool isHanging)
    {
        if (isHanging) File.WriteAllText(GetPath("hang"), "");
        else File.Delete(GetPath("hang"));
    }

    /// <summary>Ignores the events so far. On a busy machine, a daemon that is starting can stall and be lost for a moment.</summary>
    public void IgnoreEarlierEvents() => _since = DateTimeOffset.UtcNow;

    public List<ReceivedEvent> Read(string file) =>
    [
        .. from line in File.ReadAllText(GetPath(file)).Split('\n').SkipLast(1)
           let message = JsonNode.Parse(line)
           from alert in message["events"]!.AsArray()
           where (DateTimeOffset)alert["time"]! >= _since
           select new ReceivedEvent(
               $"{message["sender"]}", $"{alert["id"]}", $"{alert["kind"]}", $"{alert["about"]}", (string?)alert["node"],
               (string?)alert["problem"]),
    ];

    public async Task<ReceivedEvent> WaitForAsync(string file, string kind, string about)
    {
        ReceivedEvent? Find() => Read(file).Find(each => each.Kind == kind && each.About == about);
        await Eventually.HoldsAsync(
            $"{file} has {kind} about {about}", TimeSpan.FromMinutes(2), () => Find() is not null, () => File.ReadAllText(GetPath(file)));
        return Find()!;
    }

    /// <summary>Waits until the webhook and the command have the event under one id, and the sender's mailbox has that id too.</summary>
    public async Task<ReceivedEvent> WaitForAllAsync(string kind, string about)
    {
        var alert = await WaitForAsync(Webhook, kind, about);
        Xunit.Assert.Equal(alert, await WaitForAsync(Command, kind, about));
        await _lab.WaitUntilAsync(alert.Sender, $"grep -q 'id {alert.Id}' /var/mail/root");
        return alert;
    }

    private string GetPath(string file) => Path.Join(_lab.SharedDirectory, file);
}
