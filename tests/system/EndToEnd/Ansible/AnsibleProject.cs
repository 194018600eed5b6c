using System.Globalization;
using System.Text.RegularExpressions;
using Membership.Manual;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Ansible;

/// <summary>The files of docs/recipes/ansible.md on a host of the lab, with a fence device for each node.</summary>
internal sealed class AnsibleProject
{
    private const string ControlHost = "n2";

    private const string Fencing = """
        membership_node_settings:
          fence:
            { agent: /usr/sbin/fence_lab, cuts: power, off_within: 10s, ip: strip, plug: "{{ inventory_hostname }}",
              state_dir: /lab/power-strip }
        """;

    private readonly DebianLab _lab;
    private readonly List<string> _outputs = [];

    public AnsibleProject(DebianLab lab)
    {
        _lab = lab;
        foreach (var block in ManualPage.Parse(ManualPage.Read("recipes/ansible.md")))
        {
            if (block.File is { } file) lab.WriteFile(ControlHost, file, block.Text);
        }

        Write("ansible.cfg", "[defaults]\ninterpreter_python = /usr/bin/python3\n[ssh_connection]\npipelining = true\n");
        Write("group_vars/membership.yml", Fencing);
    }

    /// <summary>The output of all runs, which includes each task's result.</summary>
    public string AllOutput => string.Concat(_outputs);

    public void Write(string file, string text) => _lab.WriteFile(ControlHost, $"/srv/site/{file}", text);

    public void Edit(string file, string sedScript) => _lab.Run(ControlHost, $"sed -i '{sedScript}' /srv/site/{file}");

    /// <summary>Runs the playbook, and returns how many tasks have reported a change.</summary>
    public int Play(string options = "")
    {
        _outputs.Add(_lab.Run(ControlHost, FormatCommand(options)));
        var counts = Regex.Matches(_outputs[^1], @" changed=(\d+) ");
        Assert.NotEmpty(counts);
        return counts.Sum(static count => int.Parse(count.Groups[1].Value, CultureInfo.InvariantCulture));
    }

    public void AssertFails(string options, string message)
    {
        _outputs.Add(_lab.Run(ControlHost, $"if ({FormatCommand(options)}); then exit 1; fi"));
        Assert.Contains(message, _outputs[^1], StringComparison.Ordinal);
    }

    // Ansible refuses to start with non-blocking standard streams. The lab has no sudo, and logs in as root.
    private static string FormatCommand(string options) =>
        $"cd /srv/site && ansible-playbook -v --diff -i inventory.yml -e ansible_become=false {options} site.yml </dev/null 2>&1 | cat";
}
