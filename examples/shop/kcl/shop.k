"""The shop's jobs, settings, limits and access rules in one environment."""
import environments
import settee

describe = lambda environment: environments.Environment -> settee.Apply {
    settee.Apply {
        jobs.settle = {
            app = "shipping"
            handler = "settle"
            cron = environment.settlementCron
            timeZone = "Asia/Shanghai"
            shards = environment.settlementShards
            maxAttempts = 30
        }
        settings.order = {
            "guard.flow" = [{resource = "shop.OrderService.purchase", count = environment.purchasesPerSecond}]
        }
        settings.stock = {
            "shop.sale" = environment.hasSale
            "guard.param-flow" = [{
                resource = "product"
                paramKey = "productId"
                count = 1000000
                durationInSec = 60
                paramFlowItemList = [{object = "hot-0", count = environment.hotProductLimit}]
            }]
        }
        access.shop = {
            mode = environment.accessMode
            contracts = {
                "shop.OrderService" = {provide = ["order"], call = ["*", "!mail"]}
                "shop.StockService" = {provide = ["stock"], call = ["order", "buyer"]}
                "shop.AccountService" = {provide = ["account"], call = environment.accountCallers}
            }
            topics.orders = {send = ["order"], consume = ["mail", "shipping"]}
            jobs.settle = {enqueue = ["shipping"], run = ["shipping"]}
            transactions.purchase = {begin = ["order"]}
        }
    }
}
