//! PutMetricData: custom metrics.

use super::{DatapointValue, Dimensions, MetricName, Namespace, StandardUnit, Timestamp};
use crate::{boolean, integer, list, map, structure, text};

text!(EntityAttributesMapKeyString, 1..=256);
text!(EntityAttributesMapValueString, 1..=2048);
text!(EntityKeyAttributesMapKeyString, 1..=32);
text!(EntityKeyAttributesMapValueString, 1..=2048);
boolean!(StrictEntityValidation);
integer!(StorageResolution, 1..);

list!(Counts of DatapointValue);
list!(EntityMetricDataList of EntityMetricData);
list!(MetricData of MetricDatum);
list!(Values of DatapointValue);
map!(EntityAttributesMap, EntityAttributesMapKeyString => EntityAttributesMapValueString);
map!(EntityKeyAttributesMap, EntityKeyAttributesMapKeyString => EntityKeyAttributesMapValueString);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutMetricDataInput {
        namespace: Namespace = "Namespace", required;
        metric_data: MetricData = "MetricData";
        entity_metric_data: EntityMetricDataList = "EntityMetricData";
        strict_entity_validation: StrictEntityValidation = "StrictEntityValidation";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    MetricDatum {
        metric_name: MetricName = "MetricName", required;
        dimensions: Dimensions = "Dimensions";
        timestamp: Timestamp = "Timestamp";
        value: DatapointValue = "Value";
        statistic_values: StatisticSet = "StatisticValues";
        values: Values = "Values";
        counts: Counts = "Counts";
        unit: StandardUnit = "Unit";
        storage_resolution: StorageResolution = "StorageResolution";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    StatisticSet {
        sample_count: DatapointValue = "SampleCount", required;
        sum: DatapointValue = "Sum", required;
        minimum: DatapointValue = "Minimum", required;
        maximum: DatapointValue = "Maximum", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    EntityMetricData {
        entity: Entity = "Entity";
        metric_data: MetricData = "MetricData";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Entity {
        key_attributes: EntityKeyAttributesMap = "KeyAttributes";
        attributes: EntityAttributesMap = "Attributes";
    }
}
