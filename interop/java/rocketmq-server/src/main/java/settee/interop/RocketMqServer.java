package settee.interop;

import com.alibaba.fastjson2.JSON;
import com.alibaba.fastjson2.JSONObject;
import java.util.Map;
import java.util.Scanner;
import java.util.Set;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.BrokerStartup;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.namesrv.NamesrvStartup;
import org.apache.rocketmq.proxy.ProxyStartup;
import org.apache.rocketmq.remoting.protocol.subscription.SubscriptionGroupConfig;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;
import org.apache.rocketmq.tools.command.CommandUtil;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/** The programs of RocketMQ in one JVM, each started by a request; it ends with its input. */
public final class RocketMqServer {
  private static DefaultMQAdminExt admin;
  private static BrokerController lastBroker;

  public static void main(String[] arguments) {
    var answers = System.out;
    System.setOut(System.err);
    answers.println("{\"ready\":true}");
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      var request = JSON.parseObject(lines.nextLine());
      var answer = JSONObject.of("id", request.get("id"));
      try {
        var op = request.getString("op");
        var words = request.getObject("words", String[].class);
        if (op.equals("lag")) answer.put("ok", Map.of("lag", lagOf(words[0], words[1])));
        else run(op, words);
      } catch (Exception error) {
        answer.put("error", Map.of("type", error.getClass().getSimpleName(), "chain", error.toString()));
      }
      answers.println(answer);
    }
    Runtime.getRuntime().halt(0);
  }

  private static void run(String op, String[] words) throws Exception {
    switch (op) {
      case "mqnamesrv" -> NamesrvStartup.main(words);
      case "mqbroker" -> lastBroker = BrokerStartup.start(BrokerStartup.createBrokerController(words));
      case "shutdown" -> lastBroker.shutdown();
      case "mqproxy" -> ProxyStartup.main(words);
      case "mqadmin" -> MQAdminStartup.main0(words, null);
      case "await" -> {
        while (brokers().size() < Integer.parseInt(words[0])) Thread.sleep(200);
      }
      case "topic" -> {
        var topic = new TopicConfig(words[0], 4, 4);
        topic.setAttributes(Map.of("+message.type", words[1]));
        var brokers = brokers();
        for (var broker : brokers) admin.createAndUpdateTopicConfig(broker, topic);
        // Brokers tell the name server after they have answered.
        while (brokerCountOf(words[0]) < brokers.size()) Thread.sleep(10);
      }
      case "group" -> {
        var group = new SubscriptionGroupConfig();
        group.setGroupName(words[0]);
        group.setConsumeMessageOrderly(words[1].equals("FIFO"));
        group.setRetryMaxTimes(Integer.parseInt(words[2]));
        for (var broker : brokers()) admin.createAndUpdateSubscriptionGroupConfig(broker, group);
      }
      default -> throw new IllegalArgumentException(op);
    }
  }

  private static long lagOf(String topic, String group) throws Exception {
    return admin.examineConsumeStats(group, topic).computeTotalDiff();
  }

  private static int brokerCountOf(String topic) throws Exception {
    try {
      return admin.examineTopicRouteInfo(topic).getQueueDatas().size();
    } catch (MQClientException unknown) {
      return 0;
    }
  }

  /** One client for all topics and groups: mqadmin starts and stops one for each. */
  private static Set<String> brokers() throws Exception {
    if (admin == null) {
      var username = System.getProperty("admin.username");
      var credentials = new SessionCredentials(username, System.getProperty("admin.password"));
      admin = new DefaultMQAdminExt(username == null ? null : new AclClientRPCHook(credentials), 30_000);
      admin.start();
    }
    return CommandUtil.fetchMasterAddrByClusterName(admin, "DefaultCluster");
  }
}
