//! An operator confirms the clock while the server records domain time.

use std::sync::Arc;

use strongroom_base::UnixMillis;
use strongroom_core::storage::repository::Changes;
use strongroom_core::timers;
use strongroom_workbench::DAY;
use strongroom_workbench::meeting::Crossing;

use crate::workbench::Bench;

#[tokio::test]
async fn the_confirmed_time_is_stored_in_every_order() {
    for is_operator_first in [true, false] {
        let store = Arc::new(Crossing::default());
        let bench = Bench::on(Arc::clone(&store) as _).await;
        let write = |is_operator| {
            let core = Arc::clone(&bench.core);
            async move {
                if is_operator {
                    core.adopt_system_clock(Changes::default()).await
                } else {
                    timers::settle(&core).await
                }
            }
        };
        for step in 0.. {
            bench.clock.jump(DAY * 400);
            let (first, second) = (write(is_operator_first), write(!is_operator_first));
            let met = store.meet(step, first, second).await;
            met.host.unwrap();
            met.guest.unwrap();
            let clocks = bench.core.clocks();
            let stored = bench.core.records.clock().unwrap().unwrap().record.time;
            assert_eq!(UnixMillis::from(stored), clocks.system);
            assert_eq!(clocks.domain, clocks.system);
            if !met.in_time {
                assert!(step > 0);
                break;
            }
        }
    }
}
